/* Crashes a new thread in the way that the argument names, under the node's crash handler. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "crash.h"

static void *crash_now(void *kind) {
    if (strcmp(kind, "trap") == 0) __builtin_trap();
    if (strcmp(kind, "abort") == 0) abort();
    if (strcmp(kind, "null") == 0) *(volatile int *)8 = 1;
    if (strcmp(kind, "overflow") == 0) crash_now(kind);
    if (strcmp(kind, "smashed") == 0) {
        memset(__builtin_frame_address(0), 1, 2 * sizeof(void *));
        abort();
    }
    return NULL;
}

int main(int count, char **arguments) {
    martlet_report_crashes("a\"b", "1.0", true);
    pthread_t thread;
    pthread_create(&thread, NULL, crash_now, arguments[count - 1]);
    return pthread_join(thread, NULL);
}
