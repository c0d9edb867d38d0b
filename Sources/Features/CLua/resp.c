// Redis's conversions between RESP and Lua values.
#include <math.h>

#include "sandbox.h"

enum { DEPTH_MAX = 100, NUMBER_BYTES = 32 };

void sandbox_wrap(lua_State *L, const char *name) {
    lua_createtable(L, 0, 1);
    lua_insert(L, -2);
    lua_setfield(L, -2, name);
}

bool sandbox_unwrap(lua_State *L, const char *name, int type) {
    if (!lua_istable(L, -1)) return false;
    lua_pushstring(L, name);
    lua_rawget(L, -2);
    bool is_found = lua_type(L, -1) == type;
    lua_remove(L, is_found ? -2 : -1);
    return is_found;
}

static size_t push_aggregate(lua_State *L, char type, int count, size_t position) {
    luaL_checkstack(L, 4, "reply");
    lua_createtable(L, type == '*' ? count : 0, type == '*' ? 0 : count);
    for (int i = 1; i <= count; i++) {
        sandbox_check(L);
        position = sandbox_push_resp(L, position);
        if (type == '%') position = sandbox_push_resp(L, position);
        if (type == '~') lua_pushboolean(L, true);
        type == '*' ? lua_rawseti(L, -2, i) : lua_rawset(L, -3);
    }
    if (type != '*') sandbox_wrap(L, type == '%' ? "map" : "set");
    return position;
}

size_t sandbox_push_resp(lua_State *L, size_t position) {
    martlet_lua *sandbox = sandbox_of(L);
    const char *bytes = sandbox->buffer.bytes;
    size_t count = sandbox->buffer.count;
    const char *end = position + 3 <= count ? memchr(bytes + position + 1, '\r', count - position - 2) : NULL;
    if (!end) return luaL_error(L, "the command's reply is incomplete");
    const char type = bytes[position], *line = bytes + position + 1;
    position = end + 2 - bytes;
    switch (type) {
    case '+':
    case '-':
        lua_pushlstring(L, line, end - line);
        sandbox_wrap(L, type == '+' ? "ok" : "err");
        return position;
    case '_':
        lua_pushnil(L);
        return position;
    case ',':
        lua_pushnumber(L, strtod(line, NULL));
        sandbox_wrap(L, "double");
        return position;
    }
    long long number = strtoll(line, NULL, 10);
    if (type == ':' || number < 0) {
        type == ':' ? lua_pushnumber(L, (double)number) : lua_pushboolean(L, false);
        return position;
    }
    if ((size_t)number > count - position) return luaL_error(L, "the command's reply is incomplete");
    if (type != '$' && type != '=') return push_aggregate(L, type, (int)number, position);
    lua_pushlstring(L, bytes + position, number);
    return position + number + 2;
}

/// Writes backwards from `end`, and returns the start.
static char *format_integer(int64_t number, char *end) {
    uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
    do *--end = (char)('0' + rest % 10);
    while (rest /= 10);
    if (number < 0) *--end = '-';
    return end;
}

/// A short text that reads back as the same number; integers have no exponent.
static const char *format_number(double number, char text[NUMBER_BYTES]) {
    if (isnan(number)) return "nan";
    text[NUMBER_BYTES - 1] = 0;
    if (fits_int64(number) && number == (double)(int64_t)number) {
        return format_integer((int64_t)number, text + NUMBER_BYTES - 1);
    }
    for (int digits = 15;; digits++) {
        snprintf(text, NUMBER_BYTES, "%.*g", digits, number);
        if (digits == 17 || strtod(text, NULL) == number) return text;
    }
}

static void put_header(lua_State *L, char type, int64_t number) {
    char text[NUMBER_BYTES], *end = text + NUMBER_BYTES;
    memcpy(end - 2, "\r\n", 2);
    char *start = format_integer(number, end - 2);
    *--start = type;
    sandbox_put(L, start, end - start);
}

static void put_bulk(lua_State *L, int index) {
    size_t count;
    const char *bytes = lua_tolstring(L, index, &count);
    put_header(L, '$', count);
    sandbox_put(L, bytes, count);
    sandbox_put(L, "\r\n", 2);
}

/// Line breaks become spaces, so that a script cannot forge a second reply.
static void put_line(lua_State *L, char type, const char *text) {
    type == '$' ? put_header(L, type, strlen(text)) : sandbox_put_byte(L, type);
    martlet_lua *sandbox = sandbox_of(L);
    size_t mark = sandbox->buffer.count;
    sandbox_put_text(L, text);
    for (char *byte = sandbox->buffer.bytes + mark; byte < sandbox->buffer.bytes + sandbox->buffer.count; byte++) {
        if (*byte == '\r' || *byte == '\n') *byte = ' ';
    }
    sandbox_put(L, "\r\n", 2);
}

bool sandbox_put_request(lua_State *L) {
    int count = lua_gettop(L);
    for (int i = 1; i <= count; i++) {
        if (!lua_isstring(L, i)) return false;
    }
    put_header(L, '*', count);
    for (int i = 1; i <= count; i++) {
        char text[NUMBER_BYTES];
        lua_type(L, i) == LUA_TSTRING ? put_bulk(L, i) : put_line(L, '$', format_number(lua_tonumber(L, i), text));
    }
    return true;
}

static bool put_verbatim(lua_State *L, bool is_resp3) {
    int top = lua_gettop(L);
    lua_pushvalue(L, top);
    bool is_valid = sandbox_unwrap(L, "verbatim_string", LUA_TTABLE);
    lua_pushvalue(L, top + 1);
    is_valid = is_valid && sandbox_unwrap(L, "format", LUA_TSTRING);
    lua_pushvalue(L, top + 1);
    is_valid = is_valid && sandbox_unwrap(L, "string", LUA_TSTRING);
    if (is_valid && is_resp3) {
        char format[5];
        snprintf(format, sizeof format, "%-3.3s:", lua_tostring(L, -2));
        put_header(L, '=', lua_objlen(L, -1) + 4);
        sandbox_put(L, format, 4);
        sandbox_put(L, lua_tostring(L, -1), lua_objlen(L, -1));
        sandbox_put(L, "\r\n", 2);
    } else if (is_valid) {
        put_bulk(L, -1);
    }
    lua_settop(L, top);
    return is_valid;
}

static void put_entries(lua_State *L, bool is_map, bool is_resp3, int depth) {
    int64_t count = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) count++;
    is_resp3 ? put_header(L, is_map ? '%' : '~', count) : put_header(L, '*', is_map ? 2 * count : count);
    for (lua_pushnil(L); lua_next(L, -2);) {
        lua_pushvalue(L, -2);
        sandbox_put_reply(L, depth + 1);
        is_map ? sandbox_put_reply(L, depth + 1) : lua_pop(L, 1);
    }
}

/// An array ends at its first nil.
static void put_array(lua_State *L, int depth) {
    int count = 0;
    for (; lua_rawgeti(L, -1, count + 1), !lua_isnil(L, -1); count++) lua_pop(L, 1);
    lua_pop(L, 1);
    put_header(L, '*', count);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(L, -1, i);
        sandbox_put_reply(L, depth + 1);
    }
}

static void put_table(lua_State *L, bool is_resp3, int depth) {
    char text[NUMBER_BYTES];
    if (depth >= DEPTH_MAX || !lua_checkstack(L, 6)) {
        put_line(L, '-', "ERR reached lua stack limit");
    } else if (sandbox_unwrap(L, "err", LUA_TSTRING)) {
        put_line(L, '-', lua_tostring(L, -1));
    } else if (sandbox_unwrap(L, "ok", LUA_TSTRING)) {
        put_line(L, '+', lua_tostring(L, -1));
    } else if (sandbox_unwrap(L, "double", LUA_TNUMBER)) {
        put_line(L, is_resp3 ? ',' : '$', format_number(lua_tonumber(L, -1), text));
    } else if (sandbox_unwrap(L, "big_number", LUA_TSTRING)) {
        put_line(L, is_resp3 ? '(' : '$', lua_tostring(L, -1));
    } else if (sandbox_unwrap(L, "map", LUA_TTABLE)) {
        put_entries(L, true, is_resp3, depth);
    } else if (sandbox_unwrap(L, "set", LUA_TTABLE)) {
        put_entries(L, false, is_resp3, depth);
    } else if (!put_verbatim(L, is_resp3)) {
        put_array(L, depth);
    }
}

void sandbox_put_reply(lua_State *L, int depth) {
    sandbox_check(L);
    martlet_lua *sandbox = sandbox_of(L);
    bool is_resp3 = sandbox->job->version == 3, is_true = lua_toboolean(L, -1);
    int type = lua_type(L, -1);
    if (type == LUA_TSTRING) {
        put_bulk(L, -1);
    } else if (type == LUA_TNUMBER) {
        double number = lua_tonumber(L, -1);
        put_header(L, ':', fits_int64(number) ? (int64_t)number : INT64_MIN);
    } else if (type == LUA_TTABLE) {
        put_table(L, is_resp3, depth);
    } else if (type == LUA_TBOOLEAN && sandbox->version == 3 && is_resp3) {
        put_line(L, '#', is_true ? "t" : "f");
    } else if (type == LUA_TBOOLEAN && (sandbox->version == 3 || is_true)) {
        put_header(L, ':', is_true);
    } else {
        sandbox_put_text(L, is_resp3 ? "_\r\n" : "$-1\r\n");
    }
    lua_pop(L, 1);
}
