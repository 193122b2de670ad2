// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The openssl program makes the certificates here, and checks the ones that we make.
#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>

#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/wire/credentials.hpp>

#include "fixture_internal.hpp"
#include "test_paths.hpp"

namespace promtact::service {
namespace tls_test {

// `authority` and `able` keep the CA:TRUE that `openssl req -x509` gives by default.
constexpr std::string_view shell_functions = R"sh(set -e
authority() { n=$1; shift; openssl req -x509 -newkey ed25519 -noenc -days 90 -subj /CN=$n \
    -keyout $n.key -out $n.pem "$@"; }
able() { n=$1; by=$2; shift 2; authority $n -CA $by.pem -CAkey $by.key "$@"; }
plain() { able "$@" -addext basicConstraints=CA:FALSE; }
member() { id=$1; shift; plain m$id "$@" -addext subjectAltName=URI:promtact://member/$id; }
)sh";

struct ServiceTls : Service {
    std::string sh(const std::string& script) {
        const auto ran = process::run(
            {.argv = {"sh", "-c", std::string(shell_functions) + script},
             .directory = directory.path()});
        EXPECT_TRUE(ran && ran->exit_code == 0) << script << (ran ? ran->out + ran->err : "");
        return ran ? ran->out : "";
    }
    wire::TlsFiles files(const std::string& name, const std::string& ca = "ca") const {
        return {
            directory.path() / (ca + ".pem"), directory.path() / (name + ".pem"),
            directory.path() / (name + ".key")};
    }
    void declare_secure(const std::string& member = "m1") {
        declare(1);
        file.tls = files("client");
        node().cert = files(member).cert;
        node().key = files(member).key;
    }
    void launch_with_signals() {
        const ServerOptions options{
            .cluster = file, .id = 1, .handle_signals = true, .stop = &running[1].stop};
        running[1].result = std::async(std::launch::async, [options] { return serve(options); });
        ASSERT_TRUE(logs("became leader"));
    }
    client::Client as(const std::string& name, const std::string& ca = "ca") {
        return client::Client(
            {.addresses = {node().client},
             .tls = *wire::TlsContext::load(files(name, ca)),
             .timeout = 30s,
             .attempt_timeout = 30s});
    }
    client::Connection connect_as(const std::string& name, const std::string& address) {
        return *client::Connection::open(address, patience(), *wire::TlsContext::load(files(name)));
    }
    /// The first failure of a handshake in memory; empty if there is none.
    static std::string handshake(const wire::TlsFiles& from, const wire::TlsFiles& to) {
        wire::TlsSession dialler(*wire::TlsContext::load(from), wire::TlsSession::Side::connect);
        wire::TlsSession listener(*wire::TlsContext::load(to), wire::TlsSession::Side::accept);
        wire::Bytes flight;
        wire::Bytes plain;
        for (wire::TlsSession* side : {&dialler, &listener, &dialler, &listener}) {
            const auto received = side->receive(std::exchange(flight, {}), plain, flight);
            if (!received) return received.error().context;
        }
        return listener.established() ? "" : "incomplete";
    }
};

TEST_F(ServiceTls, AnIntermediateIsEnoughAndAdmitsNothingElseOfItsRoot) {
    sh("authority root; able ca root; member 1 ca; plain client ca; plain unrelated root");
    declare_secure();
    launch();
    EXPECT_TRUE(user().put("k", "v").ok());
    EXPECT_FALSE(as("unrelated").put("k", "w").ok());
    EXPECT_TRUE(logs("we refused the certificate 'unrelated'"));
}

TEST_F(ServiceTls, TheKeyOfAClientOrMemberCannotIssueAMember) {
    sh("authority root; able ca root; member 1 ca; member 3 ca; able client ca\n"
       "member 2 client; cat client.pem >> m2.pem\n"
       "able m4 ca -addext subjectAltName=URI:promtact://member/4\n"
       "member 5 m4; cat m4.pem >> m5.pem\n"
       "for n in m1 m2 m3 m4 m5 client; do cat ca.pem >> $n.pem; done\n"
       "openssl verify -CAfile root.pem -untrusted m2.pem m2.pem");
    for (const char* ca : {"ca", "root"}) {
        SCOPED_TRACE(ca);
        EXPECT_EQ(handshake(files("client", ca), files("m1", ca)), "");
        EXPECT_EQ(handshake(files("m3", ca), files("m1", ca)), "");
        for (const char* issued : {"m2", "m5"}) {
            const auto refused = HasSubstr("is not in the CA file");
            EXPECT_THAT(handshake(files(issued, ca), files("m1", ca)), refused);
            EXPECT_THAT(handshake(files("m1", ca), files(issued, ca)), refused);
            EXPECT_THAT(handshake(files("client", ca), files(issued, ca)), refused);
        }
    }
    EXPECT_THAT(handshake(files("ca"), files("m1")), HasSubstr("cannot be a client"));
}

TEST_F(ServiceTls, GeneratedCertificatesAreStrictlyValidAndTheirCasCanBeMixed) {
    // As earlier releases made it: a fixed name and no key identifier.
    sh("mkdir old; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "
       "-subj '/CN=promtact ca' -keyout old/ca.key -out old/ca.pem "
       "-addext subjectKeyIdentifier=none -addext authorityKeyIdentifier=none");
    for (const char* name : {"old", "a", "b"})
        ASSERT_TRUE(wire::generate_certificates(directory / name, std::vector<std::uint64_t>{1}));
    sh("cat old/ca.pem a/ca.pem b/ca.pem > all.pem\n"
       "for d in a b; do v='openssl verify -x509_strict -CAfile all.pem'; $v $d/ca.pem\n"
       "$v -purpose sslclient $d/client.pem $d/member-1.pem; $v -purpose sslserver "
       "$d/member-1.pem\n"
       "done");
    for (const std::string from : {"old", "a", "b"}) {
        for (const std::string to : {"old", "a", "b"}) {
            EXPECT_EQ(handshake(files(from + "/client", "all"), files(to + "/member-1", "all")), "")
                << from << " to " << to;
        }
    }
}

TEST_F(ServiceTls, TheRecipeOfTheGuideIsStrictlyValidAndWorks) {
    const std::string guide =
        *read_text_file(test_source_path("docs/service/operations.md"), Bytes{1U << 20});
    const std::size_t begin = guide.find("```sh\n", guide.find("## TLS")) + 6;
    sh(guide.substr(begin, guide.find("```", begin) - begin) +
       "openssl verify -x509_strict -CAfile ca.pem ca.pem client.pem member-1.pem");
    declare_secure("member-1");
    launch();
    EXPECT_TRUE(user().put("k", "v").ok());
}

TEST_F(ServiceTls, ARefusedCertificateIsADefiniteFailureAndBothSidesNameIt) {
    sh("authority ca; member 1 ca; plain client ca; authority other; plain foreign other");
    declare_secure();
    launch();
    const wire::Request large{
        .op = Op::put,
        .session = 1,
        .number = 1,
        .first_unanswered = 1,
        .key = "k",
        .value = std::string(wire::value_bytes_max, 'v')};
    for (int i = 0; i < 20; ++i) {
        const client::Reply reply =
            as("foreign").call(i % 2 == 0 ? large : wire::Request{.op = Op::transfer});
        EXPECT_EQ(reply.outcome, client::Outcome::failure);
        EXPECT_THAT(reply.message, HasSubstr("refused our certificate"));
    }
    EXPECT_TRUE(logs("certificate 'foreign': unable to get local issuer"));
    EXPECT_THAT(as("client", "other").get("k").message, HasSubstr("we refused the certificate"));
}

TEST_F(ServiceTls, ARequestThatArrivesWithCloseNotifyIsAnswered) {
    sh("authority ca; member 1 ca; plain client ca");
    declare_secure();
    launch();
    wire::Bytes request;
    wire::encode(wire::Request{.op = Op::put, .key = "k", .value = "last"}, request);
    // One write carries the end of the handshake, the request and close_notify.
    const std::string script = R"py(
import socket, ssl, sys
context = ssl.create_default_context(cafile="ca.pem")
context.check_hostname, context.verify_flags = False, 0
context.load_cert_chain("client.pem", "client.key")
incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
tls = context.wrap_bio(incoming, outgoing)
server = socket.create_connection(sys.argv[1].split(":"))
def finish(step):
    while True:
        try:
            return step()
        except ssl.SSLWantReadError:
            server.sendall(outgoing.read())
            incoming.write(server.recv(65536) or sys.exit("closed without an answer"))
finish(tls.do_handshake)
tls.write(bytes.fromhex(sys.argv[2]))
try:
    tls.unwrap()
except ssl.SSLWantReadError:
    print(finish(tls.read)[:4].decode())
)py";
    EXPECT_EQ(
        sh("python3 -c '" + script + "' " + node().client + " " + strings::hex(request)), "PRMT\n");
    EXPECT_EQ(user().get("k").value, "last");
}

TEST_F(ServiceTls, OnlyMembersAndNamedCertificatesAdminister) {
    sh("authority ca; member 1 ca; able client ca; plain operator ca\n"
       "plain namesake client -subj /CN=operator; cat client.pem >> namesake.pem");
    declare_secure();
    file.admins = {"operator"};
    EXPECT_EQ(wire::parse_cluster_file(to_json(file), "f")->admins, file.admins);
    launch();
    for (const char* name : {"client", "namesake"}) {
        EXPECT_TRUE(as(name).put("k", "v").ok()) << name;
        for (const Op op :
             {Op::member_add, Op::member_promote, Op::member_remove, Op::transfer, Op::backup,
              Op::accept_loss}) {
            const client::Reply reply = as(name).call({.op = op, .member = 2});
            EXPECT_EQ(reply.status, Status::refused) << name;
            EXPECT_THAT(reply.message, HasSubstr("tls.admins")) << name;
        }
    }
    EXPECT_TRUE(as("m1").call({.op = Op::transfer, .member = 1}).ok());
    const client::Reply added = as("operator")
                                    .call(
                                        {.op = Op::member_add,
                                         .member = 2,
                                         .peer_address = reserve_address(),
                                         .client_address = reserve_address()});
    EXPECT_TRUE(added.ok()) << added.message;
    std::string text = to_json(file);
    text.erase(text.find("\"operator\""), 10);
    EXPECT_THAT(wire::parse_cluster_file(text, "f").error().context, HasSubstr("at least one"));
}

TEST_F(ServiceTls, SighupRotatesTheCaAndSurvivesBadFiles) {
    sh("authority first; cp first.pem ca.pem; member 1 first -days 2; plain client first\n"
       "authority second; plain newer second; cat first.pem second.pem > both.pem");
    declare_secure();
    launch_with_signals();
    EXPECT_TRUE(logs("expires soon"));
    const auto days_left = [&] {
        const double expiry = metric("promtact_certificate_expiry_timestamp_seconds");
        return (static_cast<std::int64_t>(expiry) - unix_seconds_now() + 3600) / 86'400;
    };
    EXPECT_EQ(days_left(), 2);
    auto old = connect_as("client", node().client);
    ASSERT_TRUE(old.call({}, patience()));

    sh("echo damaged > m1.key");
    ASSERT_EQ(::kill(::getpid(), SIGHUP), 0);
    EXPECT_TRUE(logs("the previous ones stay in use"));
    EXPECT_TRUE(as("client").put("k", "v").ok());

    sh("member 1 second -days 50; cp both.pem ca.pem");
    ASSERT_EQ(::kill(::getpid(), SIGHUP), 0);
    EXPECT_TRUE(eventually([&] { return days_left() == 50; }));
    EXPECT_TRUE(old.call({}, patience()));
    auto newer = connect_as("newer", node().client);
    EXPECT_TRUE(newer.call({}, patience()));

    sh("cp second.pem ca.pem");
    ASSERT_EQ(::kill(::getpid(), SIGHUP), 0);
    EXPECT_TRUE(is_closed_by_server(old));
    EXPECT_TRUE(newer.call({}, patience()));
}

TEST_F(ServiceTls, SighupReloadsAdminsAndSurvivesBadFiles) {
    sh("authority ca; member 1 ca; plain client ca; plain operator ca");
    declare_secure();
    const std::string path = directory.path() / "cluster.json";
    std::ofstream(path) << to_json(file);
    file = *wire::load_cluster_file(path);
    launch_with_signals();
    const auto reload = [&](const std::string& text, const std::string& logged) {
        std::ofstream(path) << text;
        ASSERT_EQ(::kill(::getpid(), SIGHUP), 0);
        ASSERT_TRUE(logs(logged));
    };
    const auto administers = [](client::Connection& connection) {
        const auto response = connection.call({.op = Op::member_remove, .member = 9}, patience());
        EXPECT_TRUE(response);
        return response && response->message.find("tls.admins") == std::string::npos;
    };
    auto ordinary = connect_as("client", node().client);
    auto named = connect_as("operator", node().client);
    EXPECT_FALSE(administers(ordinary));
    EXPECT_FALSE(administers(named));

    wire::ClusterFile edited = file;
    edited.admins = {"operator"};
    reload(to_json(edited), "tls.admins reloaded");
    EXPECT_FALSE(administers(ordinary));
    EXPECT_TRUE(administers(named));

    reload("{", "the previous list stays in use");
    edited.tls.reset();
    edited.nodes[0].cert = edited.nodes[0].key = "";
    reload(to_json(edited), "cluster.json has no");
    EXPECT_FALSE(administers(ordinary));
    EXPECT_TRUE(administers(named));

    skip_log();
    reload(to_json(file), "tls.admins reloaded");
    EXPECT_FALSE(administers(named));
}

TEST_F(ServiceTls, SighupWithoutTlsIsHarmless) {
    declare(1);
    launch_with_signals();
    ASSERT_EQ(::kill(::getpid(), SIGHUP), 0);
    EXPECT_TRUE(logs("no certificates to reload"));
    EXPECT_TRUE(user().put("k", "v").ok());
}

TEST_F(ServiceTls, ACertificateThatPeersWouldRefuseIsRefusedAtStartAndAtReload) {
    sh("authority ca; member 1 ca -addext extendedKeyUsage=serverAuth,clientAuth");
    auto credentials = *wire::Credentials::open(files("m1"), 1);
    const std::int64_t expiry = credentials.context().expiry();
    for (const auto& [script, role] : std::vector<std::pair<std::string, std::string>>{
             {"member 1 ca -days 9 -addext extendedKeyUsage=serverAuth", "connect to peers"},
             {"member 1 ca -days 9 -addext extendedKeyUsage=clientAuth", "accept connections"},
             {"member 1 ca -days 9 -addext keyUsage=nonRepudiation", "cannot be used to"},
             {"able web ca -addext extendedKeyUsage=serverAuth; member 1 web -days 9\n"
              "cat web.pem >> m1.pem",
              "connect to peers"}}) {
        SCOPED_TRACE(script);
        sh(script);
        const auto started = wire::Credentials::open(files("m1"), 1);
        ASSERT_FALSE(started);
        EXPECT_THAT(started.error().context, HasSubstr(role));
        skip_log();
        credentials.reload();
        EXPECT_TRUE(logs("the previous ones stay in use"));
        EXPECT_EQ(credentials.context().expiry(), expiry);
    }
    EXPECT_TRUE(logs("serverAuth and clientAuth"));
}

TEST_F(ServiceTls, AnEncryptedKeyIsNamedAsTheCause) {
    sh("authority ca; member 1 ca\n"
       "openssl pkey -in m1.key -aes256 -passout pass:word -out locked; mv locked m1.key");
    const auto loaded = wire::TlsContext::load(files("m1"));
    ASSERT_FALSE(loaded);
    EXPECT_THAT(loaded.error().context, HasSubstr("m1.key is encrypted"));
}

TEST_F(ServiceTls, ExpiryIsAnnouncedAndRenewedFilesAreTakenUnasked) {
    sh("authority ca; member 1 ca -days 40");
    auto credentials = *wire::Credentials::open(files("m1"), 1);
    const std::int64_t expiry = credentials.context().expiry();
    credentials.watch(expiry - 31 * 86'400);
    EXPECT_EQ(log, "");
    credentials.watch(expiry - 29 * 86'400);
    credentials.watch(expiry - 29 * 86'400 + 1);
    EXPECT_THAT(log, HasSubstr("expires soon"));
    EXPECT_EQ(std::ranges::count(log, '\n'), 1);
    EXPECT_EQ(credentials.fault(), "");
    credentials.watch(expiry);
    EXPECT_THAT(credentials.fault(), HasSubstr("expired at " + format_utc(expiry)));
    sh("member 1 ca -days 500");
    credentials.watch(expiry + 1);
    EXPECT_EQ(credentials.fault(), "");
    EXPECT_EQ((credentials.context().expiry() - expiry + 3600) / 86'400, 50); // that of the CA
}

} // namespace tls_test
} // namespace promtact::service
