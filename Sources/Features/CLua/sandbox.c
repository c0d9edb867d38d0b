// Opens and closes a sandbox, and compiles and runs its scripts.
#include "sandbox.h"

enum { COMPILER_STEP_BYTES = 256, CHECK_INSTRUCTIONS = 32, ERROR_BYTES_MAX = 4096, GC_PAUSE_PERCENT = 400 };

// The compiler has no hook and quadratic cases, so it gets its input in small steps.
static const char *read_source(lua_State *L, void *context, size_t *count) {
    martlet_lua_bytes *rest = context;
    sandbox_check(L);
    const char *start = rest->start;
    *count = rest->count < COMPILER_STEP_BYTES ? rest->count : COMPILER_STEP_BYTES;
    *rest = (martlet_lua_bytes){start + *count, rest->count - *count};
    return start;
}

bool sandbox_compile(lua_State *L, const char *source, size_t count, const char *name) {
    if (count > 0 && source[0] == LUA_SIGNATURE[0]) {
        lua_pushliteral(L, "bytecode cannot be loaded");
        return false;
    }
    // The parser does not protect the name from the collector (CVE-2025-49844).
    lua_pushstring(L, name);
    int error = lua_load(L, read_source, &(martlet_lua_bytes){count ? source : "", count}, name);
    sandbox_check(L);
    lua_remove(L, -2);
    return error == 0;
}

static int record_error_line(lua_State *L) {
    lua_Debug frame;
    for (int level = 1; level < 4 && lua_getstack(L, level, &frame); level++) {
        if (lua_getinfo(L, "l", &frame) && frame.currentline > 0) {
            sandbox_of(L)->error_line = frame.currentline;
            break;
        }
    }
    return 1;
}

/// Makes the output an error's text.
static void fail(lua_State *L, const char *prefix, const char *message) {
    sandbox_check(L);
    sandbox_of(L)->status = martlet_lua_failed;
    sandbox_of(L)->buffer.count = 0;
    sandbox_put_text(L, prefix);
    sandbox_put(L, message, strnlen(message, ERROR_BYTES_MAX));
}

static void fail_with_raised_value(lua_State *L) {
    martlet_lua *sandbox = sandbox_of(L);
    if (sandbox_unwrap(L, "err", LUA_TSTRING)) {
        fail(L, "", lua_tostring(L, -1));
    } else {
        fail(L, "ERR ", lua_isstring(L, -1) ? lua_tostring(L, -1) : lua_isnil(L, -1) ? "nil" : "unknown error");
    }
    sandbox_put_text(L, " script: ");
    sandbox_put(L, sandbox->job->sha.start, sandbox->job->sha.count);
    sandbox_put_text(L, lua_pushfstring(L, ", on @user_script:%d.", sandbox->error_line));
}

static bool push_script(lua_State *L, const martlet_lua_job *job) {
    lua_rawgeti(L, LUA_REGISTRYINDEX, SLOT_SCRIPTS);
    lua_pushlstring(L, job->sha.start, job->sha.count);
    lua_rawget(L, -2);
    if (!lua_isnil(L, -1)) return true;
    lua_pop(L, 1);
    if (!sandbox_compile(L, job->source.start, job->source.count, "@user_script")) {
        fail(L, "ERR Error compiling script (new function): ", lua_tostring(L, -1));
        return false;
    }
    lua_pushlstring(L, job->sha.start, job->sha.count);
    lua_pushvalue(L, -2);
    lua_rawset(L, -4);
    return true;
}

static int run(lua_State *L) {
    martlet_lua *sandbox = sandbox_of(L);
    lua_rawgeti(L, LUA_REGISTRYINDEX, SLOT_ERROR_HANDLER);
    int handler = lua_gettop(L);
    if (!push_script(L, sandbox->job) || !sandbox->job->host) return 0;

    lua_rawgeti(L, LUA_REGISTRYINDEX, SLOT_GLOBALS);
    size_t position = sandbox_push_resp(L, 0);
    lua_setfield(L, -2, "KEYS");
    sandbox_push_resp(L, position);
    lua_setfield(L, -2, "ARGV");
    lua_pop(L, 1);
    sandbox->buffer.count = 0;

    if (lua_pcall(L, 0, 1, handler) == 0) {
        sandbox_put_reply(L, 0);
    } else {
        fail_with_raised_value(L);
    }
    return 0;
}

martlet_lua_status martlet_lua_run(martlet_lua *sandbox, martlet_lua_job *job, martlet_lua_bytes *output) {
    if (sandbox_is_stopped(sandbox)) return sandbox->status;
    sandbox->status = martlet_lua_returned;
    sandbox->job = job;
    sandbox->version = 2;
    sandbox->error_line = 1;
    sandbox_start_limits(sandbox);
    // A script's math.randomseed must not determine the next script's numbers.
    uint64_t seed = (job->seed ? job->seed : (uint64_t)sandbox->time.start) * 0x9e3779b97f4a7c15;
    memcpy(sandbox->random, &seed, sizeof sandbox->random);

    // `run` catches the script's errors, so what arrives here is a limit or a lack of stack space.
    if (!sandbox_call_watched(sandbox, run) && !sandbox_is_stopped(sandbox)) {
        sandbox->status = martlet_lua_out_of_memory;
    }
    job->nanoseconds -= sandbox_elapsed(sandbox);
    sandbox->job = NULL;
    *output = (martlet_lua_bytes){sandbox->buffer.bytes, sandbox->buffer.count};
    sandbox->buffer.count = 0;
    return sandbox->status;
}

static int prepare(lua_State *L) {
    lua_newtable(L);
    lua_rawseti(L, LUA_REGISTRYINDEX, SLOT_SCRIPTS);
    lua_pushcfunction(L, record_error_line);
    lua_rawseti(L, LUA_REGISTRYINDEX, SLOT_ERROR_HANDLER);
    sandbox_open_environment(L);
    lua_gc(L, LUA_GCSETPAUSE, GC_PAUSE_PERCENT);
    return 0;
}

martlet_lua *martlet_lua_open(size_t bytes_max) {
    martlet_lua *sandbox = calloc(1, sizeof *sandbox);
    if (!sandbox) return NULL;
    sandbox->memory.max = bytes_max;
    sandbox->memory.blocks = (Block){&sandbox->memory.blocks, &sandbox->memory.blocks};
    sandbox->check_interval = CHECK_INSTRUCTIONS;
    sandbox->state = lua_newstate(sandbox_allocate, sandbox);
    if (sandbox->state && lua_cpcall(sandbox->state, prepare, NULL) == 0) return sandbox;
    martlet_lua_close(sandbox);
    return NULL;
}

void martlet_lua_close(martlet_lua *sandbox) {
    // lua_close would need a consistent state, which the watchdog does not leave.
    for (Block *block = sandbox->memory.blocks.next, *next; block != &sandbox->memory.blocks; block = next) {
        next = block->next;
        free(block);
    }
    free(sandbox);
}

size_t martlet_lua_used_bytes(const martlet_lua *sandbox) {
    return sandbox->memory.used + sandbox->memory.spare_bytes;
}
