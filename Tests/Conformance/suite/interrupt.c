// A preloaded library that sends the process the signal $INTERRUPT_SIGNAL at its sync number
// $INTERRUPT_AT, counted from 1, and gives the signal's handler a moment.
#define _GNU_SOURCE
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void count(void) {
    static atomic_int calls;
    if (++calls != atoi(getenv("INTERRUPT_AT"))) return;
    kill(getpid(), atoi(getenv("INTERRUPT_SIGNAL")));
    for (int turn = 0; turn < 10; turn++) usleep(10000);
}

int fsync(int descriptor) {
    count();
    return syscall(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) {
    count();
    return syscall(SYS_fdatasync, descriptor);
}
