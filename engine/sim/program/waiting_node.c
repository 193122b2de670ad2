// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A node for program_test.py with a timeout of minutes that reads no clock when it expires.
//   node WAIT used|unused
// WAIT names the kernel's mechanism. With `used`, the node's check fails after the timeout.
#define _GNU_SOURCE

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include <linux/futex.h>

static const struct timespec timeout = {600, 0};
static const char* chosen;
static atomic_int expired;
static atomic_int ticks; // since the last event
static int ticker = -1;

static int is(const char* name) {
    return strcmp(chosen, name) == 0;
}

static void on_signal(int number) {
    expired = number;
}

static void on_notice(union sigval value) {
    expired = value.sival_int == 42;
}

static struct timespec from_now(clockid_t clock, time_t seconds) {
    struct timespec now;
    clock_gettime(clock, &now);
    now.tv_sec += seconds;
    return now;
}

static int await_timerfd(int flags, struct timespec value) {
    const int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    uint64_t count = 0;
    timerfd_settime(timer, flags, &(struct itimerspec){.it_value = value}, NULL);
    const int done = read(timer, &count, sizeof count) == sizeof count;
    close(timer);
    return done;
}

// Whether the wait has ended with the result of a timeout.
static int wait_once(void) {
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
    const struct timespec until = from_now(CLOCK_REALTIME, timeout.tv_sec);
    struct epoll_event event;
    int word = 0;
    int ends[2];
    fd_set readers;
    sigset_t signals;
    sigemptyset(&signals);
    if (is("sleep") || is("interrupted")) return sleep(600) == 0;
    if (is("endless")) return sleep(INT32_MAX) == 0;
    if (is("nanosleep")) return syscall(SYS_nanosleep, &timeout, NULL) == 0;
    if (is("until")) return clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &until, NULL) == 0;
    if (is("futex")) return syscall(SYS_futex, &word, FUTEX_WAIT, 0, &timeout) < 0;
    if (is("poll")) return poll(NULL, 0, 600000) == 0;
    if (is("ppoll")) return ppoll(NULL, 0, &timeout, &signals) == 0;
    if (is("epoll")) return epoll_wait(epoll_create1(0), &event, 1, 600000) == 0;
    if (is("sigtimedwait")) return sigtimedwait(&signals, NULL, &timeout) < 0;
    if (is("timerfd")) return await_timerfd(0, timeout);
    if (is("timerfd_until"))
        return await_timerfd(TFD_TIMER_ABSTIME, from_now(CLOCK_MONOTONIC, 600));
    if (is("condition"))
        return !pthread_mutex_lock(&mutex) && pthread_cond_timedwait(&condition, &mutex, &until);
    if (is("select") && pipe(ends) == 0) {
        FD_ZERO(&readers);
        FD_SET(ends[0], &readers);
        const int ready = select(ends[0] + 1, &readers, NULL, NULL, &(struct timeval){600, 0});
        return ready == 0 && !FD_ISSET(ends[0], &readers);
    }
    if ((is("socket") || is("endless_socket")) && socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0) {
        const struct timeval limit = {is("socket") ? 600 : 0, 0};
        setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
        return read(ends[0], &word, 1) < 0;
    }
    while (is("ticks") && ticks++ < 20)
        sleep(60);
    if (is("ticks")) return 1;
    for (struct timespec next = from_now(CLOCK_MONOTONIC, 0); is("fixed_rate"); ++next.tv_sec) {
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &next, NULL);
        fputs("alive\n", stderr);
    }
    while (is("spin"))
        setpriority(PRIO_PROCESS, 0, 19); // spares the tests that run beside this one
    return 0;
}

static void* waiter(void* unused) {
    if (wait_once()) expired = 1;
    return unused;
}

static void start_timeout(void) {
    struct sigevent notice = {.sigev_signo = SIGALRM, .sigev_value.sival_int = 42};
    notice.sigev_notify = is("timer") ? SIGEV_SIGNAL : is("polled") ? SIGEV_NONE : SIGEV_THREAD;
    notice.sigev_notify_function = on_notice;
    timer_t timer;
    pthread_t thread;
    if (is("alarm")) {
        alarm(600);
    } else if (is("itimer")) {
        setitimer(ITIMER_REAL, &(struct itimerval){.it_value.tv_sec = 600}, NULL);
    } else if (is("timer") || is("timer_thread") || is("polled")) {
        timer_create(CLOCK_MONOTONIC, &notice, &timer);
        timer_settime(timer, 0, &(struct itimerspec){.it_value = timeout}, NULL);
    } else if (is("timerfd_ticks")) {
        ticker = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK);
        timerfd_settime(ticker, 0, &(struct itimerspec){{10, 0}, {10, 0}}, NULL);
    } else if (is("expired")) {
        ualarm(1000, 0);
        while (!expired) {
        }
        expired = 0;
    } else if (!is("stdin")) {
        pthread_create(&thread, NULL, waiter, NULL);
    }
    if (is("interrupted")) { // only a traced thread wakes for an ignored signal
        usleep(20000);
        pthread_kill(thread, SIGWINCH);
    }
}

int main(int argc, char** argv) {
    if (argc != 3) return 2;
    chosen = argv[1];
    const int used = strcmp(argv[2], "used") == 0;
    signal(SIGALRM, on_signal);
    char line[999];
    for (int seq = 0; fgets(line, sizeof line, stdin) != NULL;) {
        if (sscanf(line, "{\"seq\":%d", &seq) != 1) {
            puts("{\"name\":\"n\"}");
            fflush(stdout);
            continue;
        }
        if (is("watchdog")) alarm(600);
        if (is("short_deadline")) await_timerfd(TFD_TIMER_ABSTIME, from_now(CLOCK_MONOTONIC, 0));
        if (seq == 1) start_timeout();
        if (is("watchdog")) alarm(0);
        uint64_t periods = 0;
        if (read(ticker, &periods, sizeof periods) > 0 && periods >= 10) expired = 1;
        ticks = 0;
        printf(
            "{\"seq\":%d,\"effects\":[{\"do\":\"set_timer\",\"timer\":1,\"ticks\":1},"
            "{\"do\":\"check\",\"property\":\"p\",\"holds\":%s}]}\n",
            seq, used && expired ? "false" : "true");
        fflush(stdout);
        if (is("stdin") && poll(&(struct pollfd){.events = POLLIN}, 1, 600000) == 0) expired = 1;
    }
    return 0;
}
