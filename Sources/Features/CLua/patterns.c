// Lua's patterns (reference manual, 5.4.1). Its own matcher cannot be interrupted, and recurses without limit.
#define _GNU_SOURCE
#include <ctype.h>

#include "sandbox.h"

enum { DEPTH_MAX = 200, CHECK_STEPS = 4096, CAPTURE_OPEN = -1, CAPTURE_POSITION = -2 };

typedef struct {
    lua_State *L;

    /// The subject and the pattern. Both are Lua strings, which a zero byte follows.
    const char *start, *end, *pattern;
    bool is_anchored;
    size_t steps;

    /// The latest match.
    const char *from, *to;
    int capture_count;
    struct {
        const char *start;
        ptrdiff_t length;
    } captures[LUA_MAXCAPTURES];
} Matcher;

static void spend(Matcher *m, size_t steps) {
    if ((m->steps += steps) < CHECK_STEPS) return;
    m->steps = 0;
    sandbox_check(m->L);
}

static int is_zero(int byte) { return byte == 0; }

/// Whether `%name` matches the byte.
static bool escape_matches(uint8_t name, uint8_t byte) {
    static int (*const classes[256])(int) = {
        ['a'] = isalpha, ['c'] = iscntrl, ['d'] = isdigit, ['l'] = islower, ['p'] = ispunct,
        ['s'] = isspace, ['u'] = isupper, ['w'] = isalnum, ['x'] = isxdigit, ['z'] = is_zero,
    };
    int (*contains)(int) = classes[name | 0x20];
    return contains ? (contains(byte) != 0) == (name >= 'a') : name == byte;
}

/// The end of the item that matches one byte: a literal, an escape or a set.
static const char *item_end(Matcher *m, const char *item) {
    if (*item == '%' && !item[1]) luaL_error(m->L, "malformed pattern (ends with '%%')");
    if (*item != '[') return item + (*item == '%' ? 2 : 1);
    const char *first = item + (item[1] == '^' ? 2 : 1), *at = first;
    for (; at == first || *at != ']'; at += *at == '%' && at[1] ? 2 : 1) {
        if (!*at) luaL_error(m->L, "malformed pattern (missing ']')");
    }
    spend(m, at - item);
    return at + 1;
}

static bool item_matches(Matcher *m, const char *item, const char *end, uint8_t byte) {
    spend(m, end - item);
    if (*item == '%') return escape_matches(item[1], byte);
    if (*item != '[') return *item == '.' || (uint8_t)*item == byte;
    bool is_negated = item[1] == '^', is_found = false;
    for (const char *at = item + 1 + is_negated; at < end - 1 && !is_found;) {
        int width = *at == '%' ? 2 : at[1] == '-' && at + 3 < end ? 3 : 1;
        is_found = width == 2 ? escape_matches(at[1], byte) : (uint8_t)*at <= byte && byte <= (uint8_t)at[width - 1];
        at += width;
    }
    return is_found != is_negated;
}

/// Each of the following functions returns the end of its match in the subject, or null.
static const char *match(Matcher *m, const char *at, const char *pattern, int depth);

static const char *match_parenthesis(Matcher *m, const char *at, const char *pattern, int depth) {
    int count = m->capture_count, index = count;
    if (*pattern++ == '(') {
        if (m->capture_count++ == LUA_MAXCAPTURES) luaL_error(m->L, "too many captures");
        m->captures[index].start = at;
        m->captures[index].length = *pattern == ')' ? CAPTURE_POSITION : CAPTURE_OPEN;
        if (*pattern == ')') pattern++;
    } else {
        while (--index >= 0 && m->captures[index].length != CAPTURE_OPEN) continue;
        if (index < 0) luaL_error(m->L, "invalid pattern capture");
        m->captures[index].length = at - m->captures[index].start;
    }
    const char *end = match(m, at, pattern, depth + 1);
    if (!end) {
        m->capture_count = count;
        m->captures[index].length = CAPTURE_OPEN;
    }
    return end;
}

static const char *match_balanced(Matcher *m, const char *at, const char *pair) {
    if (!pair[0] || !pair[1]) luaL_error(m->L, "unbalanced pattern");
    if (*at != pair[0]) return NULL;
    for (int open = 1; ++at < m->end; spend(m, 1)) {
        open += *at == pair[1] ? -1 : *at == pair[0];
        if (open == 0) return at + 1;
    }
    return NULL;
}

static const char *match_reference(Matcher *m, const char *at, int index) {
    if (index < 0 || index >= m->capture_count || m->captures[index].length == CAPTURE_OPEN) {
        luaL_error(m->L, "invalid capture index");
    }
    ptrdiff_t length = m->captures[index].length;
    if (length < 0 || length > m->end - at) return NULL;
    spend(m, length);
    return memcmp(at, m->captures[index].start, length) == 0 ? at + length : NULL;
}

static const char *match_repetition(Matcher *m, const char *at, const char *item, const char *quantifier, int depth) {
    const char *end = NULL;
    if (*quantifier == '-') {
        while (!(end = match(m, at, quantifier + 1, depth + 1)) && at < m->end) {
            if (!item_matches(m, item, quantifier, *at++)) break;
        }
        return end;
    }
    ptrdiff_t count = 0, least = *quantifier == '+', most = *quantifier == '?' ? at < m->end : m->end - at;
    while (count < most && item_matches(m, item, quantifier, at[count])) count++;
    for (; count >= least && !end; count--) end = match(m, at + count, quantifier + 1, depth + 1);
    return end;
}

static const char *match(Matcher *m, const char *at, const char *pattern, int depth) {
    if (depth > DEPTH_MAX) luaL_error(m->L, "pattern too complex");
    while (at && *pattern) {
        spend(m, 1);
        if (*pattern == '(' || *pattern == ')') return match_parenthesis(m, at, pattern, depth);
        if (*pattern == '$' && !pattern[1]) return at == m->end ? at : NULL;
        uint8_t escape = *pattern == '%' ? pattern[1] : 0;
        if (escape == 'b') {
            at = match_balanced(m, at, pattern + 2);
            pattern += 4;
        } else if (isdigit(escape)) {
            at = match_reference(m, at, escape - '1');
            pattern += 2;
        } else if (escape == 'f') {
            const char *set = pattern + 2;
            if (*set != '[') luaL_error(m->L, "missing '[' after '%%f' in pattern");
            pattern = item_end(m, set);
            bool was_inside = item_matches(m, set, pattern, at > m->start ? at[-1] : 0);
            if (was_inside || !item_matches(m, set, pattern, *at)) return NULL;
        } else {
            const char *item = pattern;
            pattern = item_end(m, item);
            if (memchr("*+-?", *pattern, 4)) return match_repetition(m, at, item, pattern, depth);
            at = at < m->end && item_matches(m, item, pattern, *at) ? at + 1 : NULL;
        }
    }
    return at;
}

/// Finds the first match at or after `offset`.
static bool search(Matcher *m, ptrdiff_t offset) {
    for (m->from = m->start + offset; m->from <= m->end; m->from++) {
        m->capture_count = 0;
        if ((m->to = match(m, m->from, m->pattern + m->is_anchored, 0))) return true;
        if (m->is_anchored) break;
    }
    return false;
}

/// Where the search continues; an empty match must not be found again.
static ptrdiff_t next_offset(const Matcher *m) { return m->to - m->start + (m->to == m->from); }

static Matcher make_matcher(lua_State *L, int subject_index, int pattern_index) {
    size_t count;
    const char *start = luaL_checklstring(L, subject_index, &count), *pattern = luaL_checkstring(L, pattern_index);
    return (Matcher){.L = L, .start = start, .end = start + count, .pattern = pattern, .is_anchored = *pattern == '^'};
}

/// Without captures, the whole match counts as the first.
static void push_capture(Matcher *m, int index) {
    sandbox_check(m->L);
    if (index >= m->capture_count) {
        if (index > 0) luaL_error(m->L, "invalid capture index");
        lua_pushlstring(m->L, m->from, m->to - m->from);
    } else if (m->captures[index].length == CAPTURE_POSITION) {
        lua_pushinteger(m->L, m->captures[index].start - m->start + 1);
    } else {
        if (m->captures[index].length == CAPTURE_OPEN) luaL_error(m->L, "unfinished capture");
        lua_pushlstring(m->L, m->captures[index].start, m->captures[index].length);
    }
}

static int push_captures(Matcher *m) {
    int count = m->capture_count ? m->capture_count : 1;
    luaL_checkstack(m->L, count + 1, "too many captures");
    for (int i = 0; i < count; i++) push_capture(m, i);
    return count;
}

static ptrdiff_t first_offset(const Matcher *m) {
    ptrdiff_t length = m->end - m->start, position = luaL_optinteger(m->L, 3, 1);
    ptrdiff_t offset = position < 0 ? length + position : position - 1;
    return offset < 0 ? 0 : offset > length ? length : offset;
}

static int string_find(lua_State *L) {
    Matcher m = make_matcher(L, 1, 2);
    ptrdiff_t offset = first_offset(&m);
    if (lua_toboolean(L, 4) || !strpbrk(m.pattern, "$%(*+-.?[^")) {
        m.from = memmem(m.start + offset, m.end - m.start - offset, m.pattern, lua_objlen(L, 2));
        if (m.from) m.to = m.from + lua_objlen(L, 2);
    } else {
        search(&m, offset);
    }
    if (!m.to) {
        lua_pushnil(L);
        return 1;
    }
    lua_pushinteger(L, m.from - m.start + 1);
    lua_pushinteger(L, m.to - m.start);
    return 2 + (m.capture_count ? push_captures(&m) : 0);
}

static int string_match(lua_State *L) {
    Matcher m = make_matcher(L, 1, 2);
    if (search(&m, first_offset(&m))) return push_captures(&m);
    lua_pushnil(L);
    return 1;
}

static int next_match(lua_State *L) {
    Matcher m = make_matcher(L, lua_upvalueindex(1), lua_upvalueindex(2));
    m.is_anchored = false;
    if (!search(&m, lua_tointeger(L, lua_upvalueindex(3)))) return 0;
    lua_pushinteger(L, next_offset(&m));
    lua_replace(L, lua_upvalueindex(3));
    return push_captures(&m);
}

static int string_gmatch(lua_State *L) {
    make_matcher(L, 1, 2);
    lua_settop(L, 2);
    lua_pushinteger(L, 0);
    lua_pushcclosure(L, next_match, 3);
    return 1;
}

/// Pops a replacement and appends it; false and nil keep the match.
static void put_replacement(Matcher *m) {
    size_t count = m->to - m->from;
    const char *text = lua_toboolean(m->L, -1) ? lua_tolstring(m->L, -1, &count) : m->from;
    if (!text) luaL_error(m->L, "invalid replacement value (a %s)", luaL_typename(m->L, -1));
    sandbox_put(m->L, text, count);
    lua_pop(m->L, 1);
}

static void put_template(Matcher *m) {
    size_t count;
    const char *text = lua_tolstring(m->L, 3, &count);
    for (size_t i = 0; i < count; i++, spend(m, 1)) {
        if (text[i] == '%' && isdigit((uint8_t)text[++i])) {
            text[i] == '0' ? lua_pushnil(m->L) : push_capture(m, text[i] - '1');
            put_replacement(m);
        } else {
            sandbox_put_byte(m->L, text[i]);
        }
    }
}

static int string_gsub(lua_State *L) {
    Matcher m = make_matcher(L, 1, 2);
    luaL_argcheck(L, lua_isstring(L, 3) || lua_istable(L, 3) || lua_isfunction(L, 3), 3, "string/function/table expected");
    int count = 0, most = luaL_optint(L, 4, INT_MAX);
    if (m.is_anchored && most > 1) most = 1;
    size_t mark = sandbox_mark(L);
    const char *copied = m.start;
    for (; count < most && search(&m, count ? next_offset(&m) : 0); count++, spend(&m, 1)) {
        sandbox_put(L, copied, m.from - copied);
        copied = m.to;
        if (lua_isstring(L, 3)) {
            put_template(&m);
        } else if (lua_istable(L, 3)) {
            push_capture(&m, 0);
            lua_gettable(L, 3);
            put_replacement(&m);
        } else {
            lua_pushvalue(L, 3);
            lua_call(L, push_captures(&m), 1);
            put_replacement(&m);
        }
    }
    sandbox_put(L, copied, m.end - copied);
    sandbox_push_buffer(L, mark);
    lua_pushinteger(L, count);
    return 2;
}

void sandbox_open_patterns(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"find", string_find}, {"gfind", string_gmatch}, {"gmatch", string_gmatch},
        {"gsub", string_gsub}, {"match", string_match}, {NULL, NULL},
    };
    luaL_register(L, NULL, functions);
}
