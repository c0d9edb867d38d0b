// What the files of this module share. A function that takes a lua_State may raise a Lua error.
#pragma once

#if !__has_include(<lua5.1/lua.h>)
#error "Lua 5.1 is missing: run Tools/libraries, or any build target of the Makefile"
#endif

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <lua5.1/lualib.h>
#include <setjmp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "martlet_lua.h"

/// The header of an allocation, in a circular list.
typedef struct Block {
    struct Block *previous, *next;
} Block;

/// Small blocks come in this many sizes, which are multiples of the step.
enum { SPARE_CLASSES = 16, SPARE_STEP_BYTES = 16 };

struct martlet_lua {
    lua_State *state;
    martlet_lua_job *job;
    martlet_lua_status status;

    struct {
        size_t used, max, collect_at;
        Block blocks;

        /// Freed small blocks, which stay in `blocks`; each begins with a pointer to the next of its size.
        Block *spares[SPARE_CLASSES];
        size_t spare_bytes;
    } memory;

    struct {
        sigjmp_buf exit;
        timer_t timer;
        sigset_t signal_mask;
        bool is_armed;

        /// Set while the thread holds no lock and changes only the sandbox: not in malloc or a callback.
        volatile sig_atomic_t may_interrupt;
    } watchdog;

    /// In nanoseconds. `cpu_origin` is valid once `uses_cpu_clock` is set; `checked` is the elapsed time
    /// at the last check.
    struct {
        int64_t start, next_check, cpu_origin, checked;
        bool uses_cpu_clock;
    } time;

    /// The number of instructions between two checks of the limits.
    int check_interval;

    /// A stack of strings under construction: each user appends, and truncates to where it began.
    struct {
        char *bytes;
        size_t count, capacity;
    } buffer;

    /// What `redis.setresp` chose for this run.
    uint8_t version;
    int error_line;
    unsigned short random[3];
};

/// Slots of the registry.
enum { SLOT_GLOBALS = 1, SLOT_SCRIPTS, SLOT_ERROR_HANDLER };

static inline martlet_lua *sandbox_of(lua_State *L) {
    void *sandbox;
    lua_getallocf(L, &sandbox);
    return sandbox;
}

static inline bool sandbox_is_stopped(const martlet_lua *sandbox) {
    return sandbox->status >= martlet_lua_out_of_time;
}

/// Whether the integer part of `number` fits into 64 bits.
static inline bool fits_int64(double number) { return number >= -0x1p63 && number < 0x1p63; }

/// The IEEE 754 encoding with `size` bytes, which is 4 or 8.
static inline uint64_t float_to_bits(double number, size_t size) {
    if (size == 4) return (union { float number; uint32_t bits; }){(float)number}.bits;
    return (union { double number; uint64_t bits; }){number}.bits;
}

static inline double float_from_bits(uint64_t bits, size_t size) {
    if (size == 4) return (union { uint32_t bits; float number; }){(uint32_t)bits}.number;
    return (union { uint64_t bits; double number; }){bits}.number;
}

// limits.c
void *sandbox_allocate(void *sandbox, void *bytes, size_t old_size, size_t size);
void sandbox_start_limits(martlet_lua *sandbox);
int64_t sandbox_elapsed(const martlet_lua *sandbox);

/// Until this is called, `sandbox_elapsed` stops at a few milliseconds.
void sandbox_use_cpu_clock(martlet_lua *sandbox);

/// Has the host execute a request, and stops the script's clock for that time if the host says so.
void sandbox_execute(martlet_lua *sandbox, martlet_lua_bytes request);

/// Ends the script if it has reached a limit. Every loop whose length a script controls calls this.
void sandbox_check(lua_State *L);

// watchdog.c
/// Like lua_cpcall, but the watchdog can end the call. Returns whether the function returned.
bool sandbox_call_watched(martlet_lua *sandbox, lua_CFunction function);

/// Arms the watchdog for the rest of the run; false if the system has no timer left.
bool sandbox_arm_watchdog(martlet_lua *sandbox);

// buffer.c
void sandbox_put(lua_State *L, const void *bytes, size_t count);
void sandbox_put_integer(lua_State *L, uint64_t value, size_t size, bool is_big_endian);
uint64_t sandbox_read_integer(const char *bytes, size_t size, bool is_big_endian, bool is_signed);

/// Moves what was appended since `mark` into a Lua string, and returns 1.
int sandbox_push_buffer(lua_State *L, size_t mark);

static inline size_t sandbox_mark(lua_State *L) { return sandbox_of(L)->buffer.count; }
static inline void sandbox_put_byte(lua_State *L, char byte) { sandbox_put(L, &byte, 1); }
static inline void sandbox_put_text(lua_State *L, const char *text) { sandbox_put(L, text, strlen(text)); }

// sandbox.c
/// Pushes the compiled function and returns true, or pushes the error. Bytecode is rejected.
bool sandbox_compile(lua_State *L, const char *source, size_t count, const char *name);

// resp.c
/// Pushes the RESP value at `position` of the buffer, and returns the position after it.
size_t sandbox_push_resp(lua_State *L, size_t position);

/// Pops a script's result and appends it as a reply.
void sandbox_put_reply(lua_State *L, int depth);

/// Appends the stack as a request; false if a value is neither a string nor a number.
bool sandbox_put_request(lua_State *L);

/// Replaces the top value by a table that holds it as `name`.
void sandbox_wrap(lua_State *L, const char *name);

/// If the top value is a table whose raw field `name` has this type, replaces it by that field.
bool sandbox_unwrap(lua_State *L, const char *name, int type);

// environment.c
void sandbox_open_environment(lua_State *L);

// Each of these adds its library to the table on top of the stack.
void sandbox_open_bit(lua_State *L);
void sandbox_open_cjson(lua_State *L);
void sandbox_open_cmsgpack(lua_State *L);
void sandbox_open_patterns(lua_State *L);
void sandbox_open_redis(lua_State *L);
void sandbox_open_struct(lua_State *L);
