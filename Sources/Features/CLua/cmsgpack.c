// The library `cmsgpack`: MessagePack without extension types.
#include "sandbox.h"

/// As in Redis, deeper tables are packed as nil, which also ends cycles.
enum { PACK_DEPTH_MAX = 16, UNPACK_DEPTH_MAX = 1000 };

/// The first tag of each family. From UINT8 on, each following tag doubles the width.
enum {
    FIXMAP = 0x80, FIXARRAY = 0x90, FIXSTR = 0xa0, NIL = 0xc0, BOOLEAN = 0xc2, FLOAT32 = 0xca, FLOAT64 = 0xcb,
    UINT8 = 0xcc, INT8 = 0xd0, FIXEXT = 0xd4, STR8 = 0xd9, ARRAY16 = 0xdc, MAP16 = 0xde, NEGATIVE_FIXINT = 0xe0,
};

/// Appends `value` with the family's narrowest tag that holds `magnitude`; the first has `size` bytes.
static void put_tagged(lua_State *L, int tag, size_t size, uint64_t magnitude, uint64_t value) {
    for (; size < 8 && magnitude >> 8 * size; size *= 2) tag++;
    sandbox_put_byte(L, (char)tag);
    sandbox_put_integer(L, value, size, true);
}

static void put_number(lua_State *L, double number) {
    int64_t integer = fits_int64(number) ? (int64_t)number : 0;
    if ((double)integer != number) {
        size_t size = (float)number == number ? 4 : 8;
        put_tagged(L, size == 4 ? FLOAT32 : FLOAT64, size, 0, float_to_bits(number, size));
    } else if (integer >= -32 && integer < 128) {
        sandbox_put_byte(L, (char)integer);
    } else if (integer > 0) {
        put_tagged(L, UINT8, 1, integer, integer);
    } else {
        put_tagged(L, INT8, 1, ~(uint64_t)integer << 1, integer);
    }
}

/// Pops a value and appends it.
static void put_value(lua_State *L, int depth);

static void put_table(lua_State *L, int depth) {
    luaL_checkstack(L, 4, "cmsgpack.pack");
    int count = 0;
    double largest = 0;
    bool is_array = true;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1), count++) {
        double key = lua_type(L, -2) == LUA_TNUMBER ? lua_tonumber(L, -2) : 0;
        is_array = is_array && key >= 1 && key <= INT_MAX && key == (int)key;
        if (key > largest) largest = key;
    }
    is_array = is_array && largest == count;
    if (count < 16) {
        sandbox_put_byte(L, (char)((is_array ? FIXARRAY : FIXMAP) + count));
    } else {
        put_tagged(L, is_array ? ARRAY16 : MAP16, 2, count, count);
    }
    if (is_array) {
        for (int i = 1; i <= count; i++) {
            lua_rawgeti(L, -1, i);
            put_value(L, depth);
        }
        return;
    }
    for (lua_pushnil(L); lua_next(L, -2);) {
        lua_pushvalue(L, -2);
        put_value(L, depth);
        put_value(L, depth);
    }
}

static void put_value(lua_State *L, int depth) {
    sandbox_check(L);
    int type = lua_type(L, -1);
    if (type == LUA_TSTRING) {
        size_t count = lua_objlen(L, -1);
        count < 32 ? sandbox_put_byte(L, (char)(FIXSTR + count)) : put_tagged(L, STR8, 1, count, count);
        sandbox_put(L, lua_tostring(L, -1), count);
    } else if (type == LUA_TNUMBER) {
        put_number(L, lua_tonumber(L, -1));
    } else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX) {
        put_table(L, depth + 1);
    } else {
        sandbox_put_byte(L, (char)(type == LUA_TBOOLEAN ? BOOLEAN + lua_toboolean(L, -1) : NIL));
    }
    lua_pop(L, 1);
}

static int pack(lua_State *L) {
    luaL_checkany(L, 1);
    size_t mark = sandbox_mark(L);
    for (int i = 1; i <= lua_gettop(L); i++) {
        lua_pushvalue(L, i);
        put_value(L, 0);
    }
    return sandbox_push_buffer(L, mark);
}

typedef struct {
    lua_State *L;
    const char *at, *end;
} Reader;

static const char *take(Reader *r, size_t count) {
    if (count > (size_t)(r->end - r->at)) luaL_error(r->L, "Missing bytes in input.");
    r->at += count;
    return r->at - count;
}

static uint64_t take_unsigned(Reader *r, size_t size) { return sandbox_read_integer(take(r, size), size, true, false); }

static void push_value(Reader *r, int depth);

static void push_table(Reader *r, bool is_map, uint64_t count, int depth) {
    if (depth >= UNPACK_DEPTH_MAX) luaL_error(r->L, "The input is nested too deeply.");
    lua_newtable(r->L);
    for (uint64_t i = 1; i <= count; i++) {
        is_map ? push_value(r, depth + 1) : lua_pushnumber(r->L, (double)i);
        push_value(r, depth + 1);
        lua_rawset(r->L, -3);
    }
}

static void push_string(Reader *r, size_t count) { lua_pushlstring(r->L, take(r, count), count); }

static void push_value(Reader *r, int depth) {
    lua_State *L = r->L;
    luaL_checkstack(L, 4, "too many values: use unpack_one or unpack_limit");
    sandbox_check(L);
    int tag = (int)take_unsigned(r, 1);
    size_t size = (size_t)1 << (tag & 3);
    switch (tag) {
    case 0 ... FIXMAP - 1:
    case NEGATIVE_FIXINT ... 0xff: lua_pushinteger(L, (int8_t)tag); break;
    case FIXMAP ... FIXSTR - 1: push_table(r, tag < FIXARRAY, tag & 15, depth); break;
    case FIXSTR ... NIL - 1: push_string(r, tag - FIXSTR); break;
    case NIL: lua_pushnil(L); break;
    case BOOLEAN ... BOOLEAN + 1: lua_pushboolean(L, tag - BOOLEAN); break;
    case FLOAT32 ... FLOAT64: lua_pushnumber(L, float_from_bits(take_unsigned(r, size), size)); break;
    case UINT8 ... INT8 - 1: lua_pushnumber(L, (double)take_unsigned(r, size)); break;
    case INT8 ... FIXEXT - 1: lua_pushinteger(L, (int64_t)sandbox_read_integer(take(r, size), size, true, true)); break;
    case STR8 ... ARRAY16 - 1: push_string(r, take_unsigned(r, size / 2)); break;
    case ARRAY16 ... MAP16 + 1: push_table(r, tag >= MAP16, take_unsigned(r, tag & 1 ? 4 : 2), depth); break;
    default: luaL_error(L, "Bad data format in input.");
    }
}

/// Returns the next offset, or -1 at the end, and then up to `limit` values.
static int unpack_from(lua_State *L, lua_Integer offset, lua_Integer limit) {
    size_t count;
    const char *start = luaL_checklstring(L, 1, &count);
    if (limit < 0 || offset < 0 || (size_t)offset > count) return luaL_error(L, "The offset or limit is out of range.");
    lua_settop(L, 1);
    Reader reader = {L, start + offset, start + count};
    while (reader.at < reader.end && limit-- > 0) push_value(&reader, 0);
    lua_pushinteger(L, reader.at == reader.end ? -1 : reader.at - start);
    lua_replace(L, 1);
    return lua_gettop(L);
}

static int unpack(lua_State *L) { return unpack_from(L, 0, INT_MAX) - 1; }
static int unpack_one(lua_State *L) { return unpack_from(L, luaL_optinteger(L, 2, 0), 1); }
static int unpack_limit(lua_State *L) { return unpack_from(L, luaL_optinteger(L, 3, 0), luaL_checkinteger(L, 2)); }

void sandbox_open_cmsgpack(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"pack", pack}, {"unpack", unpack}, {"unpack_limit", unpack_limit}, {"unpack_one", unpack_one}, {NULL, NULL},
    };
    luaL_register(L, NULL, functions);
}
