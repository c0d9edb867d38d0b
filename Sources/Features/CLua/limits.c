// The limits on memory and CPU time.
//
// Time is measured, not estimated from instructions, because one instruction can compare megabytes or
// walk a chain of hash collisions. It is checked at every allocation, every call, and between instructions.
#include <stdatomic.h>

#include "sandbox.h"

enum {
    CHECK_NANOSECONDS = 1000000,

    /// The most that is charged by the wall clock, which also runs while the thread is preempted.
    WALL_NANOSECONDS_MAX = 5000000,

    /// What the instructions between two checks may read, if each reads the largest allocation.
    UNCHECKED_BYTES = 1 << 20,

    /// An allocation of this size arms the watchdog.
    WATCHED_BYTES = 64 << 10,

    /// A collection frees far more blocks at once than malloc keeps on its fast path.
    SPARE_BYTES_MAX = __has_feature(address_sanitizer) ? 0 : 128 << 10,

    /// Our header, and malloc's header and padding.
    BLOCK_OVERHEAD = sizeof(Block) + 16,
};

static int64_t now(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return (int64_t)time.tv_sec * 1000000000 + time.tv_nsec;
}

int64_t sandbox_elapsed(const martlet_lua *sandbox) {
    if (sandbox->time.uses_cpu_clock) {
        int64_t elapsed = now(CLOCK_THREAD_CPUTIME_ID) - sandbox->time.cpu_origin;
        return elapsed > sandbox->time.checked ? elapsed : sandbox->time.checked;
    }
    int64_t wall = now(CLOCK_MONOTONIC) - sandbox->time.start;
    return wall < WALL_NANOSECONDS_MAX ? wall : WALL_NANOSECONDS_MAX;
}

void sandbox_use_cpu_clock(martlet_lua *sandbox) {
    if (sandbox->time.uses_cpu_clock) return;
    sandbox->time.checked = sandbox_elapsed(sandbox);
    sandbox->time.cpu_origin = now(CLOCK_THREAD_CPUTIME_ID) - sandbox->time.checked;
    sandbox->time.uses_cpu_clock = true;
}

// Reading the CPU clock takes a system call, so a short script never does.
static bool may_continue(martlet_lua *sandbox) {
    if (sandbox_is_stopped(sandbox)) return false;
    if (!sandbox->job) return true;
    int64_t coarse = now(CLOCK_MONOTONIC_COARSE);
    if (coarse < sandbox->time.next_check) return true;
    sandbox->time.next_check = coarse + CHECK_NANOSECONDS;
    sandbox_use_cpu_clock(sandbox);
    int64_t elapsed = sandbox_elapsed(sandbox);
    if (elapsed == sandbox->time.checked) {
        // Commands are timed by the wall clock, so the time in which one was preempted has been exempted too.
        int64_t excess = sandbox->time.cpu_origin - (now(CLOCK_THREAD_CPUTIME_ID) - elapsed);
        sandbox->time.cpu_origin -= excess;
        sandbox->job->exempt_nanoseconds += excess;
    }
    sandbox->time.checked = elapsed;
    if (elapsed < sandbox->job->nanoseconds) return true;
    sandbox->status = martlet_lua_out_of_time;
    return false;
}

void sandbox_execute(martlet_lua *sandbox, martlet_lua_bytes request) {
    int64_t start = now(CLOCK_MONOTONIC);
    if (!sandbox->job->execute(sandbox->job->host, request, sandbox->version)) return;
    int64_t duration = now(CLOCK_MONOTONIC) - start, *rest = &sandbox->job->exempt_nanoseconds;
    if (duration > *rest) duration = *rest;
    *rest -= duration;
    sandbox->time.start += duration;
    sandbox->time.cpu_origin += duration;
}

void sandbox_check(lua_State *L) {
    // The allocator now fails. Unlike lua_error, a memory error calls no error handler.
    if (!may_continue(sandbox_of(L))) lua_newuserdata(L, 1);
}

static void schedule_collection(martlet_lua *sandbox) {
    sandbox->memory.collect_at = sandbox->memory.used + (sandbox->memory.max - sandbox->memory.used) / 3;
}

static void hook(lua_State *L, lua_Debug *event) {
    (void)event;
    sandbox_check(L);
    // Lua 5.1 cannot collect when an allocation fails, so garbage has to go before that.
    martlet_lua *sandbox = sandbox_of(L);
    if (sandbox->memory.used > sandbox->memory.collect_at) {
        lua_gc(L, LUA_GCCOLLECT, 0);
        schedule_collection(sandbox);
    }
}

static void set_hook(martlet_lua *sandbox) {
    lua_sethook(sandbox->state, hook, LUA_MASKCALL | LUA_MASKCOUNT, sandbox->check_interval);
}

void sandbox_start_limits(martlet_lua *sandbox) {
    sandbox->time.start = now(CLOCK_MONOTONIC);
    sandbox->time.next_check = now(CLOCK_MONOTONIC_COARSE) + CHECK_NANOSECONDS;
    sandbox->time.uses_cpu_clock = false;
    sandbox->time.cpu_origin = 0;
    schedule_collection(sandbox);
    set_hook(sandbox);
}

static size_t class_of(size_t size) { return (size - 1) / SPARE_STEP_BYTES; }

static size_t capacity_for(size_t size) { return sizeof(Block) + (class_of(size) + 1) * SPARE_STEP_BYTES; }

static void release(martlet_lua *sandbox, Block *block, size_t size) {
    if (class_of(size) < SPARE_CLASSES && sandbox->memory.spare_bytes < SPARE_BYTES_MAX) {
        *(Block **)(block + 1) = sandbox->memory.spares[class_of(size)];
        sandbox->memory.spares[class_of(size)] = block;
        sandbox->memory.spare_bytes += capacity_for(size);
        return;
    }
    block->previous->next = block->next;
    block->next->previous = block->previous;
    free(block);
}

/// Resizes a block, or for NULL gets a new one; returns NULL if there is no memory.
static Block *acquire(martlet_lua *sandbox, Block *block, size_t size) {
    bool is_new = !block, is_small = SPARE_BYTES_MAX > 0 && class_of(size) < SPARE_CLASSES;
    Block *spare = is_new && is_small ? sandbox->memory.spares[class_of(size)] : NULL;
    if (spare) {
        sandbox->memory.spares[class_of(size)] = *(Block **)(spare + 1);
        sandbox->memory.spare_bytes -= capacity_for(size);
        return spare;
    }
    Block *moved = realloc(block, is_small ? capacity_for(size) : sizeof(Block) + size);
    if (!moved) return NULL;
    if (is_new) *moved = (Block){&sandbox->memory.blocks, sandbox->memory.blocks.next};
    moved->previous->next = moved;
    moved->next->previous = moved;
    return moved;
}

static void *reallocate(martlet_lua *sandbox, Block *block, size_t old_size, size_t size) {
    size_t others = sandbox->memory.used - (block ? old_size + BLOCK_OVERHEAD : 0);
    if (size == 0) {
        if (!block) return NULL;
        release(sandbox, block, old_size);
        sandbox->memory.used = others;
        return NULL;
    }
    if (size > old_size && !may_continue(sandbox)) return NULL;
    bool fits = size <= sandbox->memory.max && others + size + BLOCK_OVERHEAD <= sandbox->memory.max;
    bool is_allowed = fits && (size < WATCHED_BYTES || sandbox_arm_watchdog(sandbox));
    Block *moved = is_allowed ? acquire(sandbox, block, size) : NULL;
    if (!moved) {
        sandbox->status = martlet_lua_out_of_memory;
        return NULL;
    }
    sandbox->memory.used = others + size + BLOCK_OVERHEAD;
    if (size * sandbox->check_interval > UNCHECKED_BYTES && sandbox->state) {
        sandbox->check_interval = size < UNCHECKED_BYTES ? (int)(UNCHECKED_BYTES / size) : 1;
        set_hook(sandbox);
    }
    return moved + 1;
}

void *sandbox_allocate(void *context, void *bytes, size_t old_size, size_t size) {
    martlet_lua *sandbox = context;
    sig_atomic_t may_interrupt = sandbox->watchdog.may_interrupt;
    sandbox->watchdog.may_interrupt = false;
    atomic_signal_fence(memory_order_seq_cst);
    void *result = reallocate(sandbox, bytes ? (Block *)bytes - 1 : NULL, old_size, size);
    atomic_signal_fence(memory_order_seq_cst);
    sandbox->watchdog.may_interrupt = may_interrupt;
    return result;
}
