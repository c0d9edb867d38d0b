// Ends a script that overruns its time inside one step of Lua, where no check can.
//
// Growing a table of colliding keys is such a step, and can take minutes. Long steps need large objects,
// so only a script that allocates one pays for the timer's system calls.
#define _GNU_SOURCE
#include <link.h>
#include <pthread.h>
#include <ucontext.h>
#include <unistd.h>

#include "sandbox.h"

#ifndef sigev_notify_thread_id
#define sigev_notify_thread_id _sigev_un._tid
#endif

/// The time that the ordinary checks get to end the script first, and between two attempts.
enum { GRACE_NANOSECONDS = 20000000, RETRY_NANOSECONDS = 1000000 };

static _Thread_local martlet_lua *volatile watched;

/// The segment that holds Lua's machine code.
static struct {
    uintptr_t start, size;
} lua_code;

static int find_lua_code(struct dl_phdr_info *object, size_t size, void *function) {
    (void)size;
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        uintptr_t start = object->dlpi_addr + segment->p_vaddr;
        if (segment->p_type != PT_LOAD || (uintptr_t)function - start >= segment->p_memsz) continue;
        lua_code.start = start;
        lua_code.size = segment->p_memsz;
        return 1;
    }
    return 0;
}

static uintptr_t program_counter(const ucontext_t *context) {
#if defined(__x86_64__)
    return (uintptr_t)context->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
    return context->uc_mcontext.pc;
#else
#error "the watchdog does not know this architecture's program counter"
#endif
}

static void interrupt(int signal, siginfo_t *info, void *context) {
    (void)signal;
    (void)info;
    // The C library and the dynamic linker may hold locks, and return after time linear in their input.
    if (program_counter(context) - lua_code.start >= lua_code.size) return;
    martlet_lua *sandbox = watched;
    if (!sandbox || !sandbox->watchdog.may_interrupt) return;
    // The timer also counts the time of commands.
    if (sandbox_elapsed(sandbox) < sandbox->job->nanoseconds + GRACE_NANOSECONDS) return;
    sandbox->watchdog.may_interrupt = false;
    siglongjmp(sandbox->watchdog.exit, 1);
}

static void install_handler(void) {
    dl_iterate_phdr(find_lua_code, (void *)lua_cpcall);
    sigaction(SIGVTALRM, &(struct sigaction){.sa_sigaction = interrupt, .sa_flags = SA_RESTART | SA_SIGINFO}, NULL);
}

bool sandbox_arm_watchdog(martlet_lua *sandbox) {
    if (sandbox->watchdog.is_armed || !sandbox->job) return true;
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install_handler);
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGVTALRM};
    event.sigev_notify_thread_id = gettid();
    if (timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &sandbox->watchdog.timer) != 0) return false;
    sandbox->watchdog.is_armed = true;
    watched = sandbox;

    // The threads of Swift's concurrency pool block most signals.
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGVTALRM);
    pthread_sigmask(SIG_UNBLOCK, &signals, &sandbox->watchdog.signal_mask);

    sandbox_use_cpu_clock(sandbox);
    int64_t rest = sandbox->job->nanoseconds - sandbox_elapsed(sandbox);
    int64_t delay = (rest > 0 ? rest : 0) + GRACE_NANOSECONDS;
    struct itimerspec times = {
        .it_value = {delay / 1000000000, delay % 1000000000},
        .it_interval = {0, RETRY_NANOSECONDS},
    };
    return timer_settime(sandbox->watchdog.timer, 0, &times, NULL) == 0;
}

static void disarm(martlet_lua *sandbox) {
    sandbox->watchdog.may_interrupt = false;
    if (!sandbox->watchdog.is_armed) return;
    timer_delete(sandbox->watchdog.timer);
    pthread_sigmask(SIG_SETMASK, &sandbox->watchdog.signal_mask, NULL);
    sandbox->watchdog.is_armed = false;
    watched = NULL;
}

bool sandbox_call_watched(martlet_lua *sandbox, lua_CFunction function) {
    if (sigsetjmp(sandbox->watchdog.exit, false) != 0) {
        sandbox->status = martlet_lua_out_of_time;
        disarm(sandbox);
        return false;
    }
    sandbox->watchdog.may_interrupt = true;
    int error = lua_cpcall(sandbox->state, function, NULL);
    disarm(sandbox);
    return error == 0;
}
