// A Lua 5.1 sandbox with the environment of Redis's scripts.
//
// Lua raises errors with longjmp. None leaves these functions, and none passes through a callback.
// Arguments, commands and replies cross this interface as RESP.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/// A Lua state and its compiled scripts. One thread at a time may use it.
typedef struct martlet_lua martlet_lua;

typedef struct {
    const void *start;
    size_t count;
} martlet_lua_bytes;

/// After a limit, the sandbox can only be closed.
typedef enum {
    martlet_lua_returned,
    martlet_lua_failed,
    martlet_lua_out_of_time,
    martlet_lua_out_of_memory,
} martlet_lua_status;

typedef struct {
    martlet_lua_bytes source;

    /// The name under which the compiled script is kept.
    martlet_lua_bytes sha;

    /// The RESP version of the script's reply.
    uint8_t version;

    /// The CPU time that remains; the run subtracts what it used.
    int64_t nanoseconds;

    /// The same for the commands that are exempt from `nanoseconds`.
    int64_t exempt_nanoseconds;

    /// Determines the numbers of `math.random`, unless it is zero.
    uint64_t seed;

    /// Passed to the callbacks. If it is null, the script is only compiled.
    void *host;

    /// Executes a request, and writes one reply with `martlet_lua_write`, which invalidates `request`.
    /// Returns whether the time that it took is exempt from `nanoseconds`.
    bool (*execute)(void *host, martlet_lua_bytes request, uint8_t version);

    /// Writes the hexadecimal SHA-1 of `bytes` with `martlet_lua_write`.
    void (*hash)(void *host, martlet_lua_bytes bytes);
} martlet_lua_job;

/// Returns null if there is no memory.
martlet_lua *martlet_lua_open(size_t bytes_max);
void martlet_lua_close(martlet_lua *sandbox);

/// The memory in use, including garbage.
size_t martlet_lua_used_bytes(const martlet_lua *sandbox);

/// Passes input: before a run the two arrays KEYS and ARGV, and in a callback its result.
void martlet_lua_write(martlet_lua *sandbox, martlet_lua_bytes bytes);

/// Unless a limit was reached, `output` is the reply or the error's text, valid until the next call.
martlet_lua_status martlet_lua_run(martlet_lua *sandbox, martlet_lua_job *job, martlet_lua_bytes *output);
