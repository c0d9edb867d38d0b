// The buffer in which strings, requests and replies are built. It counts towards the memory limit.
#include "sandbox.h"

void martlet_lua_write(martlet_lua *sandbox, martlet_lua_bytes bytes) {
    if (bytes.count == 0) return;
    size_t count = sandbox->buffer.count + bytes.count;
    if (count > sandbox->buffer.capacity) {
        size_t capacity = count + count / 4 + 1024;
        char *grown = sandbox_allocate(sandbox, sandbox->buffer.bytes, sandbox->buffer.capacity, capacity);
        if (!grown) return;
        sandbox->buffer.bytes = grown;
        sandbox->buffer.capacity = capacity;
    }
    memcpy(sandbox->buffer.bytes + sandbox->buffer.count, bytes.start, bytes.count);
    sandbox->buffer.count = count;
}

void sandbox_put(lua_State *L, const void *bytes, size_t count) {
    martlet_lua *sandbox = sandbox_of(L);
    martlet_lua_write(sandbox, (martlet_lua_bytes){bytes, count});
    if (sandbox_is_stopped(sandbox)) sandbox_check(L);
}

int sandbox_push_buffer(lua_State *L, size_t mark) {
    martlet_lua *sandbox = sandbox_of(L);
    size_t count = sandbox->buffer.count - mark;
    lua_pushlstring(L, count ? sandbox->buffer.bytes + mark : "", count);
    sandbox->buffer.count = mark;
    return 1;
}

void sandbox_put_integer(lua_State *L, uint64_t value, size_t size, bool is_big_endian) {
    char bytes[8];
    for (size_t i = 0; i < size; i++) bytes[is_big_endian ? size - 1 - i : i] = (char)(value >> 8 * i);
    sandbox_put(L, bytes, size);
}

uint64_t sandbox_read_integer(const char *bytes, size_t size, bool is_big_endian, bool is_signed) {
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++) value = value << 8 | (uint8_t)bytes[is_big_endian ? i : size - 1 - i];
    uint64_t sign = is_signed ? (uint64_t)1 << (8 * size - 1) : 0;
    return (value ^ sign) - sign;
}
