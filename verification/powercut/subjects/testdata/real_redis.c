// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Redis with appendfsync always. It listens only on the Unix socket that REDIS_SOCKET names.
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "real_workload.c"

static pid_t server;
static FILE* replies;

// Returns the text of a bulk reply, or else the reply's line.
static const char* call(const char* command, const char* key, const char* value) {
    static char reply[2 * VALUE_MAX];
    dprintf(fileno(replies), "%s %s %s\r\n", command, key, value);
    if (!fgets(reply, sizeof reply, replies)) fail(command, "no reply");
    int size;
    if (sscanf(reply, "$%d", &size) != 1 || size < 0) return reply;
    if (size > (int)sizeof reply - 2 || fread(reply, size + 2, 1, replies) != 1)
        fail(command, "bad reply");
    reply[size] = 0;
    return reply;
}

static void must(const char* reply) {
    if (reply[0] != '+') fail("Redis", reply);
}

static void open_store(int checking) {
    struct sockaddr_un address = {AF_UNIX};
    if (!getenv("REDIS_SOCKET")) fail("REDIS_SOCKET", "is not set");
    snprintf(address.sun_path, sizeof address.sun_path, "%s", getenv("REDIS_SOCKET"));
    if ((server = fork()) == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        dup2(2, 1);
        execlp(
            "redis-server", "redis-server", "--port", "0", "--unixsocket", address.sun_path,
            "--save", "", "--loglevel", "warning", "--appendonly", "yes", "--appendfsync", "always",
            "--hz", "100", "--maxclients", "8", NULL);
        fail("redis-server", "cannot be run");
    }
    replies = fdopen(socket(AF_UNIX, SOCK_STREAM, 0), "r");
    while (connect(fileno(replies), (struct sockaddr*)&address, sizeof address) != 0) {
        if (waitpid(server, NULL, WNOHANG) != 0) fail("redis-server", "did not start");
        usleep(1000);
    }
    while (call("DBSIZE", "", "")[0] != ':') // refused until the data is loaded
        usleep(1000);
}

static void put(const char* key, const char* value) {
    must(call("SET", key, value));
}

static int holds(const char* key, const char* value) {
    return strcmp(call("GET", key, ""), value) == 0;
}

static void compact(void) {
    must(call("BGREWRITEAOF", "", ""));
    while (strstr(call("INFO", "persistence", ""), "aof_rewrite_in_progress:1"))
        usleep(2000);
}

static void close_store(void) {
    int status;
    dprintf(fileno(replies), "SHUTDOWN\r\n");
    if (fgetc(replies) != EOF || waitpid(server, &status, 0) != server || status != 0)
        fail("SHUTDOWN", "failed");
}
