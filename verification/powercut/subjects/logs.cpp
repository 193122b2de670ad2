// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Logs whose sync is missing, misplaced or not checked.
#include <array>

#include <unistd.h>

#include "files_internal.hpp"
#include "subject_internal.hpp"

namespace subjects {
namespace {

constexpr std::size_t rare_period = 500;
constexpr std::size_t rare_record_bytes = 40;

std::string segment_name(const Run& run, std::size_t segment) {
    return "log-" + run.number + "-" + std::to_string(segment);
}

void no_data_sync(const Run& run) {
    File log = File::create_durably("log-" + run.number);
    for (const std::string& key : run.keys) {
        log.append(record_of(key));
        if (!run.broken) log.sync_data();
        acknowledge(key);
    }
}

void acknowledged_before_sync(const Run& run) {
    File log = File::create_durably("log-" + run.number);
    for (const std::string& key : run.keys) {
        log.append(record_of(key));
        if (run.broken) acknowledge(key);
        log.sync_data();
        if (!run.broken) acknowledge(key);
    }
}

// The twin relies on a sync through another descriptor than the one that wrote.
void wrong_file_synced(const Run& run) {
    std::array shards{
        File::create_durably(segment_name(run, 0)), File::create_durably(segment_name(run, 1))};
    for (std::size_t i = 0; i < run.keys.size(); ++i) {
        const std::size_t shard = i % shards.size();
        shards[shard].append(record_of(run.keys[i]));
        sync_path(segment_name(run, run.broken ? 0 : shard));
        acknowledge(run.keys[i]);
    }
}

void rare_skipped_sync(const Run& run) {
    File log = File::create_durably("log-" + run.number);
    std::size_t count = 0;
    for (const std::string& key : run.keys) {
        log.append(record_of(key, rare_record_bytes));
        if (!run.broken || ++count % rare_period != 0) log.sync_data();
        acknowledge(key);
    }
}

void rotation_no_directory_sync(const Run& run) {
    File log = File::create_durably(segment_name(run, 0));
    std::size_t count = 0;
    for (const std::string& key : run.keys) {
        if (++count % rare_period == 0) {
            log = File::create(segment_name(run, count / rare_period));
            log.sync();
            if (!run.broken) sync_path(".");
        }
        log.append(record_of(key, rare_record_bytes));
        log.sync_data();
        acknowledge(key);
    }
}

// Commits pairs of records. A rotation splits a pair, and closing the old segment syncs nothing.
void rotation_no_data_sync(const Run& run) {
    File log = File::create_durably(segment_name(run, 0));
    for (std::size_t count = 2; count <= run.keys.size(); count += 2) {
        log.append(record_of(run.keys[count - 2], rare_record_bytes));
        if (count % rare_period == 0) {
            if (!run.broken) log.sync_data();
            log = File::create_durably(segment_name(run, count / rare_period));
        }
        log.append(record_of(run.keys[count - 1], rare_record_bytes));
        log.sync_data();
        acknowledge(run.keys[count - 2]);
        acknowledge(run.keys[count - 1]);
    }
}

void failed_sync_ignored(const Run& run) {
    File log = File::create_durably("log-" + run.number);
    for (const std::string& key : run.keys) {
        log.append(record_of(key));
        const bool synced = ::fdatasync(log.fd()) == 0;
        if (!run.broken) require(synced, "fdatasync");
        acknowledge(key);
    }
}

// The unchecked sync differs from the others only in what follows it.
void failed_sync_ignored_at_rotation(const Run& run) {
    File log = File::create_durably(segment_name(run, 0));
    std::size_t count = 0;
    for (const std::string& key : run.keys) {
        log.append(record_of(key, rare_record_bytes));
        const bool full = ++count % rare_period == 0;
        const bool synced = ::fdatasync(log.fd()) == 0;
        if (!run.broken || !full) require(synced, "fdatasync");
        if (full) log = File::create_durably(segment_name(run, count / rare_period));
        acknowledge(key);
    }
}

// No file operation tells the unchecked syncs from the others.
void failed_sync_ignored_sometimes(const Run& run) {
    File log = File::create_durably("log-" + run.number);
    std::size_t count = 0;
    for (const std::string& key : run.keys) {
        log.append(record_of(key, rare_record_bytes));
        const bool synced = ::fdatasync(log.fd()) == 0;
        if (!run.broken || ++count % 7 != 0) require(synced, "fdatasync");
        acknowledge(key);
    }
}

// A failed sync leaves the pages clean, so a second one succeeds without writing them.
void failed_sync_retried(const Run& run) {
    File log = File::create_durably("log-" + run.number);
    for (const std::string& key : run.keys) {
        const std::size_t offset = log.end();
        log.append(record_of(key));
        if (::fdatasync(log.fd()) != 0) {
            if (!run.broken) log.write_at(offset, record_of(key));
            log.sync_data();
        }
        acknowledge(key);
    }
}

} // namespace

Subjects log_subjects() {
    return {
        {"no-data-sync", no_data_sync, check_logs},
        {"acknowledged-before-sync", acknowledged_before_sync, check_logs},
        {"wrong-file-synced", wrong_file_synced, check_logs},
        {"rare-skipped-sync", rare_skipped_sync, check_logs},
        {"rotation-no-directory-sync", rotation_no_directory_sync, check_logs},
        {"rotation-no-data-sync", rotation_no_data_sync, check_logs},
        {"failed-sync-ignored", failed_sync_ignored, check_logs},
        {"failed-sync-ignored-at-rotation", failed_sync_ignored_at_rotation, check_logs},
        {"failed-sync-ignored-sometimes", failed_sync_ignored_sometimes, check_logs},
        {"failed-sync-retried", failed_sync_retried, check_logs},
    };
}

} // namespace subjects
