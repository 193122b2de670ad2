// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Lets the sync of the MANIFEST fail in an ingestion, closes the database and opens it again.
// The control gets the same error in a flush.
//
//   c++ -std=c++20 ingest.cpp -lrocksdb -o reproducer && ./reproducer [control]
//
// Needs Linux, and no root. Exits with 1 if it shows the bug, 0 if not, and 2 on an error.
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <memory>
#include <string>

#include <rocksdb/db.h>
#include <rocksdb/sst_file_writer.h>
#include <sys/syscall.h>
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

rocksdb::Status open_database(const std::string& path, std::unique_ptr<rocksdb::DB>& db) {
    rocksdb::Options options;
    options.create_if_missing = true;
#if ROCKSDB_MAJOR >= 10
    return rocksdb::DB::Open(options, path, &db);
#else
    rocksdb::DB* opened = nullptr;
    auto status = rocksdb::DB::Open(options, path, &opened);
    db.reset(opened);
    return status;
#endif
}

std::atomic<int> syncs_until_error = 0;

} // namespace

// Replaces the C library's function, so that one sync of the MANIFEST can fail.
extern "C" int fdatasync(int fd) {
    if (is_manifest(fd) && --syncs_until_error == 0) {
        errno = EIO;
        return -1;
    }
    return static_cast<int>(syscall(SYS_fdatasync, fd));
}

int main(int argc, char** argv) {
    const bool control = argc == 2 && std::string(argv[1]) == "control";
    must(argc == 1 || control, "the only argument is `control`");
    std::string work = std::filesystem::temp_directory_path() / "rocksdb-XXXXXX";
    must(mkdtemp(work.data()) != nullptr, "cannot create " + work);

    std::unique_ptr<rocksdb::DB> db;
    must(open_database(work + "/db", db));
    rocksdb::WriteOptions synced;
    synced.sync = true;
    must(db->Put(synced, "old", "value"));

    const rocksdb::Options options;
    rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), options);
    must(writer.Open(work + "/new.sst"));
    must(writer.Put("new", "value"));
    must(writer.Finish());

    syncs_until_error = control ? 1 : 2; // an ingestion first reserves a file number
    const auto failed = control ? db->Flush({}) : db->IngestExternalFile({work + "/new.sst"}, {});
    must(failed.IsIOError(), "the sync did not fail");
    std::cout << (control ? "flush: " : "ingest: ") << failed.ToString() << '\n';

    db.reset();
    const auto reopened = open_database(work + "/db", db);
    std::cout << "open: " << reopened.ToString() << '\n';
    db.reset();
    std::filesystem::remove_all(work);
    if (reopened.IsCorruption()) return 1;
    must(reopened);
}
