/* A handler can report a stack overflow only from an alternate signal stack, and each thread needs its
 * own. Dispatch has no hook for new threads, so this file wraps pthread_create. Sanitizers wrap it
 * themselves, and bring their own signal stacks. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>

#if !__has_feature(address_sanitizer) && !__has_feature(thread_sanitizer)

enum { SIGNAL_STACK_BYTES = 64 << 10 };

struct start {
    void *(*routine)(void *);
    void *argument;
};

__attribute__((constructor)) static void prepare_main_thread(void) {
    static char stack[SIGNAL_STACK_BYTES];
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
}

/* The signal stack is the outermost part of the thread's own stack, and stays untouched until a crash. */
static void *run_thread(void *context) {
    char stack[SIGNAL_STACK_BYTES];
    struct start start = *(struct start *)context;
    free(context);
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    void *result = start.routine(start.argument);
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
    return result;
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*routine)(void *),
                   void *argument) {
    __typeof__(pthread_create) *create = dlsym(RTLD_NEXT, "pthread_create");
    size_t bytes;
    if (attributes && pthread_attr_getstacksize(attributes, &bytes) == 0 && bytes < 8 * SIGNAL_STACK_BYTES) {
        return create(thread, attributes, routine, argument);
    }
    struct start *start = malloc(sizeof *start);
    if (!start) return EAGAIN;
    *start = (struct start){routine, argument};
    int code = create(thread, attributes, run_thread, start);
    if (code != 0) free(start);
    return code;
}

#endif
