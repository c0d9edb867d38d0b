// The library `struct`, with the sizes and byte order of a 64-bit little-endian machine.
#include <ctype.h>

#include "sandbox.h"

typedef struct {
    lua_State *L;
    const char *rest;
    bool is_big_endian;
    size_t alignment;

    /// The current field, and the padding before it.
    char type;
    size_t size, padding;
} Format;

static Format make_format(lua_State *L) { return (Format){.L = L, .rest = luaL_checkstring(L, 1), .alignment = 1}; }

static size_t read_size(Format *f, size_t fallback) {
    if (!isdigit((uint8_t)*f->rest)) return fallback;
    char *end;
    unsigned long long size = strtoull(f->rest, &end, 10);
    if (size > INT_MAX) luaL_error(f->L, "integral size overflow");
    f->rest = end;
    return size;
}

/// Advances to the next field, which follows `offset` bytes of data.
static bool next_field(Format *f, size_t offset) {
    while ((f->type = *f->rest++)) {
        sandbox_check(f->L);
        switch (f->type) {
        case ' ': continue;
        case '<': case '>': f->is_big_endian = f->type == '>'; continue;
        case '!':
            f->alignment = read_size(f, 8);
            luaL_argcheck(f->L, __builtin_popcountl(f->alignment) == 1, 1, "alignment is not a power of 2");
            continue;
        case 's': f->size = 0; break;
        case 'b': case 'B': case 'x': f->size = 1; break;
        case 'h': case 'H': f->size = 2; break;
        case 'f': f->size = 4; break;
        case 'd': case 'l': case 'L': case 'T': f->size = 8; break;
        case 'c': f->size = read_size(f, 1); break;
        case 'i': case 'I':
            f->size = read_size(f, 4);
            luaL_argcheck(f->L, f->size >= 1 && f->size <= 8, 1, "an integer has 1 to 8 bytes");
            break;
        default: luaL_argerror(f->L, 1, lua_pushfstring(f->L, "invalid format option '%c'", f->type));
        }
        size_t unit = f->type == 'c' || f->type == 's' ? 1 : f->size < f->alignment ? f->size : f->alignment;
        f->padding = (unit - offset % unit) % unit;
        return true;
    }
    return false;
}

static uint64_t bits_of(const Format *f, double number) {
    if (f->type == 'f' || f->type == 'd') return float_to_bits(number, f->size);
    if (fits_int64(number)) return (int64_t)number;
    return number > 0 && number < 0x1p64 ? (uint64_t)number : 0;
}

static int struct_pack(lua_State *L) {
    Format f = make_format(L);
    size_t mark = sandbox_mark(L);
    for (int argument = 1; next_field(&f, sandbox_mark(L) - mark);) {
        sandbox_put_integer(L, 0, f.padding, false);
        if (f.type == 'c' || f.type == 's') {
            size_t count;
            const char *text = luaL_checklstring(L, ++argument, &count);
            luaL_argcheck(L, count >= f.size, argument, "string too short");
            sandbox_put(L, text, f.size ? f.size : count + (f.type == 's'));
        } else {
            uint64_t bits = f.type == 'x' ? 0 : bits_of(&f, luaL_checknumber(L, ++argument));
            sandbox_put_integer(L, bits, f.size, f.is_big_endian);
        }
    }
    return sandbox_push_buffer(L, mark);
}

static double number_at(const Format *f, const char *bytes) {
    bool is_signed = islower(f->type);
    uint64_t bits = sandbox_read_integer(bytes, f->size, f->is_big_endian, is_signed);
    if (f->type == 'f' || f->type == 'd') return float_from_bits(bits, f->size);
    return is_signed ? (double)(int64_t)bits : (double)bits;
}

static int struct_unpack(lua_State *L) {
    Format f = make_format(L);
    size_t count, offset = (size_t)luaL_optinteger(L, 3, 1) - 1;
    const char *data = luaL_checklstring(L, 2, &count);
    luaL_argcheck(L, offset <= count, 3, "offset is outside the data");
    for (lua_settop(L, 2); next_field(&f, offset); offset += f.size) {
        luaL_checkstack(L, 3, "too many results");
        if (f.type == 's') f.size = strlen(data + offset) + 1;
        if (f.type == 'c' && f.size == 0) {
            if (lua_gettop(L) == 2 || !lua_isnumber(L, -1)) luaL_error(L, "format 'c0' needs a previous size");
            f.size = (size_t)lua_tointeger(L, -1);
            lua_pop(L, 1);
        }
        offset += f.padding;
        luaL_argcheck(L, offset <= count && f.size <= count - offset, 2, "data string too short");
        if (f.type == 'c' || f.type == 's') {
            lua_pushlstring(L, data + offset, f.size - (f.type == 's'));
        } else if (f.type != 'x') {
            lua_pushnumber(L, number_at(&f, data + offset));
        }
    }
    lua_pushinteger(L, offset + 1);
    return lua_gettop(L) - 2;
}

static int struct_size(lua_State *L) {
    size_t size = 0;
    for (Format f = make_format(L); next_field(&f, size); size += f.padding + f.size) {
        luaL_argcheck(L, f.size > 0, 1, "the options 's' and 'c0' have no fixed size");
    }
    lua_pushinteger(L, size);
    return 1;
}

void sandbox_open_struct(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"pack", struct_pack}, {"size", struct_size}, {"unpack", struct_unpack}, {NULL, NULL},
    };
    luaL_register(L, NULL, functions);
}
