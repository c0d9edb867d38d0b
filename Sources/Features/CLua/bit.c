// The library `bit`: arguments are rounded and taken modulo 2^32, and results are signed.
#include <math.h>

#include "sandbox.h"

static uint32_t word(lua_State *L, int index) {
    sandbox_check(L);
    double number = rint(luaL_checknumber(L, index));
    return fits_int64(number) ? (uint32_t)(int64_t)number : 0;
}

static int result(lua_State *L, uint32_t value) {
    lua_pushinteger(L, (int32_t)value);
    return 1;
}

static int fold(lua_State *L, char operation) {
    uint32_t value = word(L, 1);
    for (int i = 2; i <= lua_gettop(L); i++) {
        uint32_t next = word(L, i);
        value = operation == '&' ? value & next : operation == '|' ? value | next : value ^ next;
    }
    return result(L, value);
}

static int band(lua_State *L) { return fold(L, '&'); }
static int bor(lua_State *L) { return fold(L, '|'); }
static int bxor(lua_State *L) { return fold(L, '^'); }
static int tobit(lua_State *L) { return result(L, word(L, 1)); }
static int bnot(lua_State *L) { return result(L, ~word(L, 1)); }
static int bswap(lua_State *L) { return result(L, __builtin_bswap32(word(L, 1))); }
static int lshift(lua_State *L) { return result(L, word(L, 1) << (word(L, 2) & 31)); }
static int rshift(lua_State *L) { return result(L, word(L, 1) >> (word(L, 2) & 31)); }
static int arshift(lua_State *L) { return result(L, (int32_t)word(L, 1) >> (word(L, 2) & 31)); }
static int rol(lua_State *L) { return result(L, __builtin_rotateleft32(word(L, 1), word(L, 2))); }
static int ror(lua_State *L) { return result(L, __builtin_rotateright32(word(L, 1), word(L, 2))); }

static int tohex(lua_State *L) {
    int64_t digits = lua_isnone(L, 2) ? 8 : (int32_t)word(L, 2);
    char text[9];
    snprintf(text, sizeof text, digits < 0 ? "%08X" : "%08x", word(L, 1));
    lua_pushstring(L, llabs(digits) < 8 ? text + 8 - llabs(digits) : text);
    return 1;
}

void sandbox_open_bit(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"arshift", arshift}, {"band", band}, {"bnot", bnot}, {"bor", bor}, {"bswap", bswap}, {"bxor", bxor},
        {"lshift", lshift}, {"rol", rol}, {"ror", ror}, {"rshift", rshift}, {"tobit", tobit}, {"tohex", tohex},
        {NULL, NULL},
    };
    luaL_register(L, NULL, functions);
}
