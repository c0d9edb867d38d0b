// The globals of a script: listed functions of Lua's library, some behind a guard, and replacements.
//
// A script sees every table that outlives it through an empty, read-only proxy, so it can leave nothing
// for the next one. It cannot create userdata or coroutines, so no code of its runs without the hook.
#include <math.h>

#include "sandbox.h"

/// Its address is the key under which a proxy's metatable holds the real table.
static char proxy_key;

static int reject_write(lua_State *L) { return luaL_error(L, "Attempt to modify a readonly table"); }

static int reject_global(lua_State *L) {
    return luaL_error(L, "Script attempted to access nonexistent global variable '%s'", luaL_checkstring(L, 2));
}

/// Replaces the table on top of the stack by its proxy.
static void protect(lua_State *L) {
    lua_newtable(L);
    lua_pushvalue(L, -2);
    sandbox_wrap(L, "__index");
    lua_pushlightuserdata(L, &proxy_key);
    lua_pushvalue(L, -4);
    lua_rawset(L, -3);
    lua_pushcfunction(L, reject_write);
    lua_setfield(L, -2, "__newindex");
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
    lua_remove(L, -2);
}

/// If the first argument is a proxy, replaces it by the real table, which must not reach the script.
static bool resolve_proxy(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    if (!lua_getmetatable(L, 1)) return false;
    lua_pushlightuserdata(L, &proxy_key);
    lua_rawget(L, -2);
    bool is_proxy = lua_istable(L, -1);
    is_proxy ? lua_replace(L, 1) : lua_pop(L, 1);
    lua_pop(L, 1);
    return is_proxy;
}

/// Continues a guard with the function that it guards.
static int call_guarded(lua_State *L) { return lua_tocfunction(L, lua_upvalueindex(1))(L); }

static int guard_read(lua_State *L) {
    resolve_proxy(L);
    return call_guarded(L);
}

static int guard_write(lua_State *L) {
    if (!resolve_proxy(L)) return call_guarded(L);
    lua_pushliteral(L, "Attempt to modify a readonly table");
    return lua_error(L);
}

// Thirty keys can give a table a length of a billion, which Lua would shift one by one.
static int guard_shift(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    luaL_argcheck(L, lua_objlen(L, 1) <= sandbox_of(L)->memory.used / sizeof(lua_Number), 1, "table is too sparse");
    return guard_write(L);
}

static int guard_insert(lua_State *L) {
    luaL_argcheck(L, lua_gettop(L) != 3 || luaL_checkint(L, 2) >= 0, 2, "position out of bounds");
    return guard_shift(L);
}

static int is_less(lua_State *L) {
    lua_pushboolean(L, lua_lessthan(L, 1, 2));
    return 1;
}

// With a function to call, each comparison passes the hook.
static int guard_sort(lua_State *L) {
    if (lua_isnoneornil(L, 2)) {
        lua_settop(L, 1);
        lua_pushcfunction(L, is_less);
    }
    return guard_shift(L);
}

// Lua's own count of the results can overflow (CVE-2025-46817).
static int guard_unpack(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    int64_t first = luaL_optint(L, 2, 1), last = luaL_optint(L, 3, (int)lua_objlen(L, 1));
    if (last - first >= LUAI_MAXCSTACK || last == INT_MAX) return luaL_error(L, "too many results to unpack");
    return call_guarded(L);
}

// One call could otherwise convert the same huge string to a number thousands of times.
static int guard_conversions(lua_State *L) {
    size_t bytes = 0;
    for (int i = lua_gettop(L); i > 0; i--) bytes += lua_type(L, i) == LUA_TSTRING ? lua_objlen(L, i) : 0;
    return bytes > sandbox_of(L)->memory.max / 2 ? luaL_error(L, "the arguments are too long") : call_guarded(L);
}

// The other options would change the collector for later scripts.
static int guard_collector(lua_State *L) {
    luaL_checkoption(L, 1, "collect", (const char *const[]){"collect", "count", NULL});
    return call_guarded(L);
}

/// Calls the function at `index` with the values above it. A limit is not caught.
static bool try_call(lua_State *L, int index, int results) {
    size_t mark = sandbox_mark(L);
    bool is_ok = lua_pcall(L, lua_gettop(L) - index, results, 0) == 0;
    sandbox_of(L)->buffer.count = mark;
    luaL_checkstack(L, 2, "too many results");
    sandbox_check(L);
    return is_ok;
}

static int base_pcall(lua_State *L) {
    luaL_checkany(L, 1);
    bool is_ok = try_call(L, 1, LUA_MULTRET);
    if (!is_ok) sandbox_unwrap(L, "err", LUA_TSTRING);
    lua_pushboolean(L, is_ok);
    lua_insert(L, 1);
    return lua_gettop(L);
}

// The handler runs after unwinding: Lua would also call it from within the hook, where hooks are off.
static int base_xpcall(lua_State *L) {
    luaL_checkany(L, 2);
    lua_settop(L, 2);
    lua_insert(L, 1);
    bool is_ok = try_call(L, 2, LUA_MULTRET);
    is_ok ? lua_remove(L, 1) : (void)try_call(L, 1, 1);
    lua_pushboolean(L, is_ok);
    lua_insert(L, 1);
    return lua_gettop(L);
}

static int base_pairs(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_getglobal(L, "next");
    lua_pushvalue(L, 1);
    lua_pushnil(L);
    return 3;
}

static int base_loadstring(lua_State *L) {
    size_t count;
    const char *source = luaL_checklstring(L, 1, &count);
    if (sandbox_compile(L, source, count, luaL_optstring(L, 2, source))) return 1;
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

static int string_rep(lua_State *L) {
    size_t count;
    const char *text = luaL_checklstring(L, 1, &count);
    double times = floor(luaL_checknumber(L, 2));
    // A size at the limit fails like any larger one.
    size_t size = count > 0 && times > 0 ? (size_t)fmin(times * count, sandbox_of(L)->memory.max) : 0;
    char *result = lua_newuserdata(L, size);
    if (size > 0) memcpy(result, text, count);
    for (; count < size; count *= 2) memcpy(result + count, result, count < size - count ? count : size - count);
    lua_pushlstring(L, result, size);
    return 1;
}

// Lua's generator is shared by the process. This one gives Redis's numbers for the same seed.
static int math_random(lua_State *L) {
    double fraction = (double)(nrand48(sandbox_of(L)->random) % INT32_MAX) / INT32_MAX;
    int count = lua_gettop(L);
    if (count > 2) return luaL_error(L, "wrong number of arguments");
    double low = count == 2 ? luaL_checkint(L, 1) : 1, high = count > 0 ? luaL_checkint(L, count) : 1;
    luaL_argcheck(L, low <= high, count, "interval is empty");
    lua_pushnumber(L, count == 0 ? fraction : low + floor(fraction * (high - low + 1)));
    return 1;
}

static int math_randomseed(lua_State *L) {
    uint32_t seed = (uint32_t)luaL_checkinteger(L, 1);
    unsigned short state[] = {0x330e, seed & 0xffff, seed >> 16};
    memcpy(sandbox_of(L)->random, state, sizeof state);
    return 0;
}

/// Fills the top table from one of Lua's libraries. Each override gets the original as its upvalue.
static void adopt(lua_State *L, lua_CFunction open, const char *unchanged, const luaL_Reg *overrides) {
    lua_pushcfunction(L, open);
    lua_call(L, 0, 1);
    for (const char *name = unchanged; *name; name += strspn(name, " ")) {
        lua_pushlstring(L, name, strcspn(name, " "));
        name += lua_objlen(L, -1);
        lua_pushvalue(L, -1);
        lua_rawget(L, -3);
        lua_rawset(L, -4);
    }
    for (; overrides->name; overrides++) {
        lua_getfield(L, -1, overrides->name);
        lua_pushcclosure(L, overrides->func, 1);
        lua_setfield(L, -3, overrides->name);
    }
    lua_pop(L, 1);
}

static void open_base(lua_State *L) {
    static const luaL_Reg overrides[] = {
        {"collectgarbage", guard_collector}, {"loadstring", base_loadstring}, {"next", guard_read},
        {"pairs", base_pairs}, {"pcall", base_pcall}, {"rawget", guard_read}, {"rawset", guard_write},
        {"unpack", guard_unpack}, {"xpcall", base_xpcall}, {NULL, NULL},
    };
    adopt(L, luaopen_base,
          "_VERSION assert error gcinfo getmetatable ipairs rawequal select setmetatable tonumber tostring type",
          overrides);
}

static void open_table(lua_State *L) {
    static const luaL_Reg overrides[] = {
        {"insert", guard_insert}, {"remove", guard_shift}, {"sort", guard_sort}, {NULL, NULL},
    };
    adopt(L, luaopen_table, "concat foreach foreachi getn maxn", overrides);
}

static void open_math(lua_State *L) {
    static const luaL_Reg overrides[] = {
        {"max", guard_conversions}, {"min", guard_conversions}, {"random", math_random},
        {"randomseed", math_randomseed}, {NULL, NULL},
    };
    adopt(L, luaopen_math,
          "abs acos asin atan atan2 ceil cos cosh deg exp floor fmod frexp huge ldexp log log10 mod modf pi pow "
          "rad sin sinh sqrt tan tanh",
          overrides);
}

static void open_string(lua_State *L) {
    static const luaL_Reg overrides[] = {
        {"char", guard_conversions}, {"format", guard_conversions}, {"rep", string_rep}, {NULL, NULL},
    };
    adopt(L, luaopen_string, "byte len lower reverse sub upper", overrides);
    sandbox_open_patterns(L);

    // The methods of strings come from this table too, and getmetatable('') gives a proxy.
    lua_pushliteral(L, "");
    lua_pushvalue(L, -2);
    sandbox_wrap(L, "__index");
    lua_pushvalue(L, -3);
    protect(L);
    sandbox_wrap(L, "__index");
    protect(L);
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
    lua_pop(L, 1);
}

void sandbox_open_environment(lua_State *L) {
    static const struct {
        const char *name;
        void (*open)(lua_State *);
    } libraries[] = {
        {"bit", sandbox_open_bit}, {"cjson", sandbox_open_cjson}, {"cmsgpack", sandbox_open_cmsgpack},
        {"math", open_math}, {"redis", sandbox_open_redis}, {"string", open_string},
        {"struct", sandbox_open_struct}, {"table", open_table},
    };
    lua_newtable(L);
    open_base(L);
    for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
        lua_newtable(L);
        libraries[i].open(L);
        protect(L);
        lua_setfield(L, -2, libraries[i].name);
    }
    lua_getfield(L, -1, "redis");
    lua_setfield(L, -2, "server");
    lua_pushcfunction(L, reject_global);
    sandbox_wrap(L, "__index");
    lua_setmetatable(L, -2);

    lua_pushvalue(L, -1);
    protect(L);
    lua_pushvalue(L, -1);
    lua_replace(L, LUA_GLOBALSINDEX);
    lua_setfield(L, -2, "_G");
    lua_rawseti(L, LUA_REGISTRYINDEX, SLOT_GLOBALS);
}
