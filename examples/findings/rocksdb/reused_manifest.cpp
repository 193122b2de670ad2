// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Puts a key with sync=true into each of 2 column families, and closes the database. The next Open
// is killed before one of its writes to a MANIFEST; each write gets a try on a new database.
// The control leaves reuse_manifest_on_open off.
//
//   c++ -std=c++20 reused_manifest.cpp -lrocksdb -o reproducer && ./reproducer [control]
//
// Needs Linux, and no root. Exits with 1 if it shows the bug, 0 if not, and 2 on an error.
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

namespace {

void must(bool ok, const std::string& otherwise) {
    if (ok) return;
    std::cerr << "error: " << otherwise << '\n';
    std::_Exit(2);
}

void must(const rocksdb::Status& status) {
    must(status.ok(), status.ToString());
}

bool is_manifest(int fd) {
    std::error_code ignored;
    const auto file = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd), ignored);
    return file.filename().string().starts_with("MANIFEST-");
}

enum Outcome { intact = 10, lost, killed };

std::atomic<int> writes_until_kill = 0;

Outcome open_and_read(const std::string& path, bool reuse) {
    const bool fresh = !std::filesystem::exists(path);
    rocksdb::Options options;
    options.create_if_missing = options.create_missing_column_families = true;
    // By name, so that a release without this option gives a clear error.
    if (reuse)
        must(rocksdb::GetOptionsFromString(options, "reuse_manifest_on_open=true", &options));
    std::unique_ptr<rocksdb::DB> db;
    std::vector<rocksdb::ColumnFamilyHandle*> families;
    const std::vector<rocksdb::ColumnFamilyDescriptor> names{
        {"default", options}, {"other", options}};
#if ROCKSDB_MAJOR >= 10
    must(rocksdb::DB::Open(options, path, names, &families, &db));
#else
    rocksdb::DB* opened = nullptr;
    must(rocksdb::DB::Open(options, path, names, &families, &opened));
    db.reset(opened);
#endif
    rocksdb::WriteOptions synced;
    synced.sync = true;
    Outcome outcome = intact;
    for (auto* family : families) {
        if (fresh) must(db->Put(synced, family, "key", "value"));
        std::string value;
        const auto read = db->Get({}, family, "key", &value);
        must(read.ok() || read.IsNotFound(), read.ToString());
        if (read.IsNotFound()) outcome = lost;
        must(db->DestroyColumnFamilyHandle(family));
    }
    must(db->Close());
    return outcome;
}

// Every Open gets a process of its own, because RocksDB's threads do not survive a fork.
Outcome in_child(const std::string& path, bool reuse, int kill_at = 0) {
    const pid_t child = fork();
    if (child == 0) {
        writes_until_kill = kill_at;
        std::_Exit(open_and_read(path, reuse));
    }
    int status = 0;
    must(child > 0 && waitpid(child, &status, 0) == child, "cannot run a child process");
    if (kill_at > 0 && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) return killed;
    const int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    must(code == intact || code == lost, "the child process failed");
    return static_cast<Outcome>(code);
}

} // namespace

// Replaces the C library's function, so that the process can die between two writes.
extern "C" ssize_t write(int fd, const void* bytes, size_t size) {
    if (is_manifest(fd) && --writes_until_kill == 0) raise(SIGKILL);
    return syscall(SYS_write, fd, bytes, size);
}

int main(int argc, char** argv) {
    const bool control = argc == 2 && std::string(argv[1]) == "control";
    must(argc == 1 || control, "the only argument is `control`");
    std::string work = std::filesystem::temp_directory_path() / "rocksdb-XXXXXX";
    must(mkdtemp(work.data()) != nullptr, "cannot create " + work);

    bool shown = false;
    for (int number = 1;; ++number) {
        const std::string path = work + "/" + std::to_string(number);
        must(in_child(path, !control) == intact, "the keys were not stored");
        if (in_child(path, !control, number) != killed) {
            must(number > 1, "the process was not killed");
            break;
        }
        const bool loses = in_child(path, !control) == lost;
        std::cout << "killed before write " << number
                  << (loses ? ": a key is lost\n" : ": intact\n") << std::flush;
        shown |= loses;
    }
    std::filesystem::remove_all(work);
    return shown ? 1 : 0;
}
