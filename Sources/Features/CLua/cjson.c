// The library `cjson`, with the default settings of Lua CJSON. Strings are bytes, and need not be UTF-8.
#include <ctype.h>
#include <math.h>

#include "sandbox.h"

enum { DEPTH_MAX = 1000 };

/// The bytes that have a short escape, and its letters.
static const char escaped[] = "\"\\/\b\f\n\r\t", letters[] = "\"\\/bfnrt";

static void reject_value(lua_State *L, int index, const char *reason) {
    luaL_error(L, "Cannot serialise %s: %s", luaL_typename(L, index), reason);
}

static void put_number(lua_State *L, int index) {
    if (!isfinite(lua_tonumber(L, index))) reject_value(L, index, "must not be NaN or Inf");
    char text[32];
    sandbox_put(L, text, snprintf(text, sizeof text, "%.14g", lua_tonumber(L, index)));
}

static void put_escaped(lua_State *L, int index) {
    size_t count, copied = 0;
    const char *text = lua_tolstring(L, index, &count);
    for (size_t i = 0; i < count; i++) {
        uint8_t byte = text[i];
        if (byte >= ' ' && byte != 127 && byte != '"' && byte != '\\' && byte != '/') continue;
        sandbox_check(L);
        sandbox_put(L, text + copied, i - copied);
        copied = i + 1;
        const char *known = memchr(escaped, byte, sizeof escaped - 1);
        char escape[8] = {'\\', known ? letters[known - escaped] : 0};
        if (!known) snprintf(escape, sizeof escape, "\\u%04x", byte);
        sandbox_put_text(L, escape);
    }
    sandbox_put(L, text + copied, count - copied);
}

/// The largest key of the top table if all are positive integers, and otherwise 0.
static int array_length(lua_State *L) {
    double largest = 0, count = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1), count++) {
        double key = lua_type(L, -2) == LUA_TNUMBER ? lua_tonumber(L, -2) : 0;
        if (key < 1 || key != floor(key)) {
            lua_pop(L, 2);
            return 0;
        }
        largest = fmax(largest, key);
    }
    if (largest > 10 && largest > 2 * count) reject_value(L, -1, "excessively sparse array");
    return (int)largest;
}

/// Pops a value and appends it.
static void put_value(lua_State *L, int depth);

static void put_table(lua_State *L, int depth) {
    if (depth > DEPTH_MAX || !lua_checkstack(L, 4)) luaL_error(L, "Cannot serialise, excessive nesting (%d)", depth);
    int length = array_length(L);
    if (length > 0) {
        for (int i = 1; i <= length; i++) {
            sandbox_put_byte(L, i == 1 ? '[' : ',');
            lua_rawgeti(L, -1, i);
            put_value(L, depth);
        }
        sandbox_put_byte(L, ']');
        return;
    }
    sandbox_put_byte(L, '{');
    lua_pushnil(L);
    for (bool is_first = true; lua_next(L, -2); is_first = false) {
        if (!lua_isstring(L, -2)) reject_value(L, -2, "table key must be a number or string");
        sandbox_put_text(L, is_first ? "\"" : ",\"");
        lua_type(L, -2) == LUA_TNUMBER ? put_number(L, -2) : put_escaped(L, -2);
        sandbox_put_text(L, "\":");
        put_value(L, depth);
    }
    sandbox_put_byte(L, '}');
}

static void put_value(lua_State *L, int depth) {
    sandbox_check(L);
    switch (lua_type(L, -1)) {
    case LUA_TNIL:
    case LUA_TLIGHTUSERDATA: sandbox_put_text(L, "null"); break;
    case LUA_TBOOLEAN: sandbox_put_text(L, lua_toboolean(L, -1) ? "true" : "false"); break;
    case LUA_TNUMBER: put_number(L, -1); break;
    case LUA_TTABLE: put_table(L, depth + 1); break;
    case LUA_TSTRING:
        sandbox_put_byte(L, '"');
        put_escaped(L, -1);
        sandbox_put_byte(L, '"');
        break;
    default: reject_value(L, -1, "type not supported");
    }
    lua_pop(L, 1);
}

static int encode(lua_State *L) {
    luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
    size_t mark = sandbox_mark(L);
    put_value(L, 0);
    return sandbox_push_buffer(L, mark);
}

/// The text ends at a zero byte, which `at` never passes.
typedef struct {
    lua_State *L;
    const char *start, *at;
} Parser;

static void expect(Parser *p, bool is_found, const char *what) {
    if (is_found) return;
    const char *found = *p->at ? "invalid token" : "T_END";
    luaL_error(p->L, "Expected %s but found %s at character %d", what, found, (int)(p->at - p->start) + 1);
}

static bool take(Parser *p, const char *text) {
    if (*p->at != *text || strncmp(p->at, text, strlen(text)) != 0) return false;
    p->at += strlen(text);
    return true;
}

static void skip_space(Parser *p) {
    while (*p->at == ' ' || *p->at == '\n' || *p->at == '\r' || *p->at == '\t') p->at++;
}

static bool take_token(Parser *p, const char *token) {
    skip_space(p);
    return take(p, token);
}

static uint32_t read_code_unit(Parser *p) {
    uint32_t unit = 0;
    for (int i = 0; i < 4; i++, p->at++) {
        expect(p, isxdigit((uint8_t)*p->at), "hexadecimal digit");
        unit = unit << 4 | (*p->at <= '9' ? *p->at - '0' : (*p->at | 0x20) - 'a' + 10);
    }
    return unit;
}

static void read_unicode_escape(Parser *p) {
    uint32_t scalar = read_code_unit(p);
    if (scalar >= 0xd800 && scalar < 0xe000) {
        uint32_t low = take(p, "\\u") ? read_code_unit(p) : 0;
        expect(p, scalar < 0xdc00 && low >= 0xdc00 && low < 0xe000, "surrogate pair");
        scalar = 0x10000 + ((scalar & 0x3ff) << 10 | (low & 0x3ff));
    }
    int following = (scalar >= 0x80) + (scalar >= 0x800) + (scalar >= 0x10000);
    sandbox_put_byte(p->L, (char)("\x00\xc0\xe0\xf0"[following] | scalar >> 6 * following));
    while (following-- > 0) sandbox_put_byte(p->L, (char)(0x80 | (scalar >> 6 * following & 0x3f)));
}

static void push_string(Parser *p) {
    size_t mark = sandbox_mark(p->L);
    while (!take(p, "\"")) {
        sandbox_check(p->L);
        expect(p, *p->at, "string end");
        if (take(p, "\\u")) {
            read_unicode_escape(p);
        } else if (take(p, "\\")) {
            const char *letter = memchr(letters, *p->at, sizeof letters - 1);
            expect(p, letter, "escape code");
            sandbox_put_byte(p->L, escaped[letter - letters]);
            p->at++;
        } else {
            size_t count = strcspn(p->at, "\"\\");
            sandbox_put(p->L, p->at, count);
            p->at += count;
        }
    }
    sandbox_push_buffer(p->L, mark);
}

static void push_value(Parser *p, int depth);

static void push_table(Parser *p, bool is_object, int depth) {
    if (depth > DEPTH_MAX || !lua_checkstack(p->L, 4)) {
        luaL_error(p->L, "Found too many nested data structures (%d) at character %d", depth, (int)(p->at - p->start));
    }
    lua_newtable(p->L);
    for (int i = 1; !take_token(p, is_object ? "}" : "]"); i++) {
        expect(p, i == 1 || take(p, ","), is_object ? "comma or object end" : "comma or array end");
        if (is_object) {
            expect(p, take_token(p, "\""), "object key string");
            push_string(p);
            expect(p, take_token(p, ":"), "colon");
        }
        push_value(p, depth);
        is_object ? lua_rawset(p->L, -3) : lua_rawseti(p->L, -2, i);
    }
}

static void push_value(Parser *p, int depth) {
    sandbox_check(p->L);
    skip_space(p);
    char first = *p->at;
    if (take(p, "\"")) {
        push_string(p);
    } else if (take(p, "{") || take(p, "[")) {
        push_table(p, first == '{', depth + 1);
    } else if (take(p, "true") || take(p, "false")) {
        lua_pushboolean(p->L, first == 't');
    } else if (take(p, "null")) {
        lua_pushlightuserdata(p->L, NULL);
    } else {
        char *end;
        lua_pushnumber(p->L, strtod(p->at, &end));
        expect(p, end > p->at && first != '.', "value");
        p->at = end;
    }
}

static int decode(lua_State *L) {
    luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
    const char *text = luaL_checkstring(L, 1);
    Parser parser = {L, text, text};
    push_value(&parser, 0);
    skip_space(&parser);
    expect(&parser, !*parser.at, "the end");
    return 1;
}

void sandbox_open_cjson(lua_State *L) {
    luaL_register(L, NULL, (const luaL_Reg[]){{"decode", decode}, {"encode", encode}, {NULL, NULL}});
    lua_pushlightuserdata(L, NULL);
    lua_setfield(L, -2, "null");
}
