// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Further designs, which follow store_parts.c. Each has a function that commits, and one that
// checks the files and a key, if it gets one. With NONE they survive kills, full disks and errors.
#include <pthread.h>
#include <sys/mman.h>

static int number_in(const char* text) {
    int number;
    must(sscanf(text, "%d", &number) == 1);
    return number;
}

static void acknowledge(const char* key) {
    dprintf(1, "%s\n", key);
}

static void next_record(char* to) {
    char key[KEY];
    snprintf(key, KEY, "%d", run * 1000 + __atomic_add_fetch(&keys, 1, __ATOMIC_RELAXED));
    fill(to, key);
}

static int open_durably(const char* name) {
    const int file = open(name, O_RDWR | O_CREAT, 0644);
    must(file >= 0 && fsync(directory) == 0);
    return file;
}

static const char* numbered(int number) {
    static char name[KEY];
    snprintf(name, KEY, "%d.part", number);
    return name;
}

// Returns the last segment, without its torn end.
static int recover_segments(enum Bug bug) {
    for (int number = 1;; ++number) {
        const int last = access(numbered(number + 1), F_OK) != 0;
        const int file = open_durably(numbered(number));
        long size = 0, got;
        while ((got = read(file, buffer, RECORD)) == RECORD)
            size += got;
        must(got >= 0 || (last && bug == READ_ERROR_IS_END));
        must((!last || ftruncate(file, size) == 0) && close(file) == 0);
        if (last) return number;
    }
}

static void segments(enum Bug bug) {
    static int last, records;
    if (last == 0) last = recover_segments(bug);
    if (records++ % 2 == 1) must(close(open_durably(numbered(++last))) == 0);
    next_record(record);
    must(close(append(numbered(last), bug)) == 0);
    acknowledge(record);
}

static void check_segments(const char* key, enum Bug bug) {
    long size = 0;
    for (int number = 1; access(numbered(number), F_OK) == 0; ++number) {
        size += load(numbered(number), buffer + size);
        must(size % RECORD == 0 || bug != REJECTS_TORN_END);
        size -= size % RECORD;
    }
    if (key) expect(buffer, size, key);
}

static char* map(const char* name, long size) {
    const int file = open_durably(name);
    must((SPARSE ? ftruncate(file, size) : posix_fallocate(file, 0, size)) == 0);
    char* bytes = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    must(bytes != MAP_FAILED && close(file) == 0);
    return bytes;
}

// The first page has the number of records.
static void mapped_log(enum Bug bug) {
    enum { SIZE = 4096 + 4 * ROUNDS * RECORD };
    static char* bytes;
    if (!bytes) bytes = map("log", SIZE);
    volatile long* count = (long*)bytes;
    char* end = bytes + 4096 + *count * RECORD;
    next_record(record);
    if (bug == EARLY_ACK) acknowledge(record);
    if (bug == COUNT_FIRST) ++*count;
    memcpy(end, record, RECORD);
    must(msync(bytes, SIZE, MS_SYNC) == 0);
    if (bug != COUNT_FIRST) ++*count;
    must(msync(bytes, 4096, MS_SYNC) == 0);
    if (bug != EARLY_ACK) acknowledge(record);
}

static long first_word(const char* name) {
    long word = 0;
    if (load(name, buffer) > 0) memcpy(&word, buffer, sizeof word);
    return word;
}

static void expect_whole(const char* bytes, long size) {
    must(bytes[0] != 0);
    expect(bytes, size, bytes);
}

static void check_mapped_log(const char* key, enum Bug bug) {
    const long count = first_word("log");
    if (key) return expect(buffer + 4096, count * RECORD, key);
    for (long number = 0; number < count; ++number)
        expect_whole(buffer + 4096 + number * RECORD, RECORD);
}

// It makes no call between a store and its line.
static void counter(enum Bug bug) {
    static volatile long* value;
    if (!value) value = (long*)map("counter", 4096);
    next_record(record);
    if (bug == EARLY_ACK) acknowledge(record);
    *value = number_in(record);
    if (bug != EARLY_ACK) acknowledge(record);
}

static void check_counter(const char* key, enum Bug bug) {
    must(!key || first_word("counter") >= number_in(key));
}

// The second word marks an update, during which it makes no call.
static void flagged(enum Bug bug) {
    static volatile long* words;
    if (!words) words = (long*)map("counter", 4096 + RECORD);
    next_record(record);
    const int number = number_in(record);
    if (!SPARSE) memcpy((char*)words + 4096, record, RECORD);
    words[1] = 1;
    if (SPARSE) memcpy((char*)words + 4096, record, RECORD);
    words[0] = number;
    words[1] = 0;
    acknowledge(record);
}

static void check_flagged(const char* key, enum Bug bug) {
    must(load("counter", buffer) == 0 || buffer[sizeof(long)] == 0 || bug != REJECTS_BUSY);
    check_counter(key, bug);
}

static void rewritten(enum Bug bug) {
    const int file = open("log", O_RDONLY);
    must(file >= 0 || errno == ENOENT || bug == OPEN_ERROR_IS_EMPTY);
    const long size = file < 0 ? 0 : read(file, buffer, sizeof buffer);
    must(size >= 0 && (file < 0 || close(file) == 0));
    next_record(buffer + size);
    replace("log", buffer, size + RECORD, bug);
    acknowledge(buffer + size);
}

static void check_rewritten(const char* key, enum Bug bug) {
    if (key) expect(buffer, load("log", buffer), key);
}

static void image(enum Bug bug) {
    next_record(record);
    if (access("image", F_OK) != 0) bug = NONE;
    if (bug == IN_PLACE) {
        const int file = open("image", O_WRONLY);
        must(write(file, record, RECORD) == RECORD && fsync(file) == 0 && close(file) == 0);
    } else {
        replace("image", record, RECORD, bug);
    }
    acknowledge(record);
}

static void check_image(const char* key, enum Bug bug) {
    if (key || access("image", F_OK) == 0) expect_whole(buffer, load("image", buffer));
    must(!key || number_in(buffer) >= number_in(key));
}

// One commit saves several files, and acknowledges them in the drawn ORDER. The next repairs them.
static void batch(enum Bug bug) {
    static const int order[] = {ORDER};
    enum { PARTS = sizeof order / sizeof *order };
    next_record(record);
    for (int part = 0; part < PARTS; ++part) {
        const int file = open("new", O_WRONLY | O_CREAT | O_TRUNC, 0644);
        const int written = write(file, record, KEY) == KEY;
        must(written || (bug == IGNORED_WRITE && part == PARTS - 1));
        must(!written || (fsync(file) == 0 && rename("new", numbered(part)) == 0));
        must(close(file) == 0 || !written);
    }
    must(fsync(directory) == 0);
    for (int line = 0; line < PARTS; ++line)
        dprintf(1, "%s/%d\n", record, order[line]);
}

static void check_batch(const char* key, enum Bug bug) {
    if (!key) return;
    must(
        load(numbered(number_in(strchr(key, '/') + 1)), buffer) == KEY &&
        number_in(buffer) >= number_in(key));
}

static int shared_log;
static long shared_records;

// The lock keeps one thread from taking another's failed sync for a success.
static void* append_shared(void* argument) {
    static pthread_mutex_t syncing = PTHREAD_MUTEX_INITIALIZER;
    const enum Bug bug = *(enum Bug*)argument;
    char own[RECORD];
    next_record(own);
    if (bug == EARLY_ACK) acknowledge(own);
    const long at = __atomic_fetch_add(&shared_records, 1, __ATOMIC_RELAXED) * RECORD;
    if (pwrite(shared_log, own, RECORD, at) != RECORD && bug != IGNORED_WRITE) _exit(3);
    pthread_mutex_lock(&syncing);
    if (fdatasync(shared_log) != 0) _exit(3);
    pthread_mutex_unlock(&syncing);
    if (bug != EARLY_ACK) acknowledge(own);
    return NULL;
}

static void threads(enum Bug bug) {
    if (shared_log == 0) shared_log = open_durably("log");
    shared_records = (lseek(shared_log, 0, SEEK_END) + RECORD - 1) / RECORD;
    pthread_t other;
    must(pthread_create(&other, NULL, append_shared, &bug) == 0);
    append_shared(&bug);
    pthread_join(other, NULL);
}

static void check_threads(const char* key, enum Bug bug) {
    if (key) expect(buffer, load("log", buffer), key);
}

static void* commit_all(void* unused) {
    for (int round = 0; round < ROUNDS; ++round)
        COMMIT(BUG);
    return NULL;
}

int main(int count, char** words) {
    must(count >= 2 && chdir(words[1]) == 0);
    if (count == 2) {
        CHECK(NULL, BUG);
        for (char key[KEY]; scanf("%31s", key) == 1;)
            CHECK(key, BUG);
        return 0;
    }
    run = number_in(words[2]);
    directory = open(".", O_RDONLY);
    if (!IN_THREAD) return commit_all(NULL) != NULL;
    pthread_t worker;
    return pthread_create(&worker, NULL, commit_all, NULL) || pthread_join(worker, NULL);
}
