#include "martlet_sqlite.h"

#include <pthread.h>
#include <string.h>

// Takes a mask of the optimizations in SQLite's sqliteInt.h.
static void disable_optimizations(sqlite3 *db, unsigned mask) {
    // These versions' Bloom filters hash a text's length, so a join would miss equal times in different
    // formats.
    const unsigned bloom_filter = 0x00080000;
    if (sqlite3_libversion_number() < 3042000) mask |= bloom_filter;
    sqlite3_test_control(SQLITE_TESTCTRL_OPTIMIZATIONS, db, mask);
}

void martlet_sqlite_keep_subqueries(sqlite3 *db) {
    const unsigned query_flattener = 0x00000001;
    disable_optimizations(db, query_flattener);
}

int martlet_sqlite_restrict(sqlite3 *db) {
    static const struct {
        int option, value;
    } settings[] = {
        {SQLITE_DBCONFIG_DEFENSIVE, 1},
        {SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0},
        {SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, 0},
        {SQLITE_DBCONFIG_DQS_DML, 0},
    };
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        int code = sqlite3_db_config(db, settings[i].option, settings[i].value, (int *)NULL);
        if (code != SQLITE_OK) return code;
    }
    disable_optimizations(db, 0);
    return sqlite3_drop_modules(db, NULL);
}

static bool is_digit(char byte) { return byte >= '0' && byte <= '9'; }

static bool may_be_time(const char *text, int count) {
    if (count < 2 || !is_digit(text[0])) return false;
    return count == 2 || text[2] == ':' || (count > 4 && text[4] == '-') ||
           (count > 8 && (text[8] == 'T' || text[8] == 't'));
}

// Whether the text may have an offset from UTC, or the hour 24, which change its earlier fields.
static bool may_carry(const char *text, int count) {
    if (count > 12 && text[11] == '2' && text[12] == '4') return true;
    for (int i = 11; i < count && i < 64; i++) {
        if (text[i] == '+' || text[i] == '-') return true;
    }
    return count > 64;
}

bool martlet_compare_plainly(const void *left, int left_count, const void *right, int right_count,
                             int *order) {
    static const char shape[] = "0000-00-00 00:00:00.000000000";
    const char *a = left, *b = right;
    int shared = left_count < right_count ? left_count : right_count;
    *order = shared > 0 ? memcmp(a, b, (size_t)shared) : 0;
    if (*order == 0) *order = left_count - right_count;
    if (*order == 0 || (!may_be_time(a, left_count) && !may_be_time(b, right_count))) return true;
    if (shared < 10 || a[4] != '-' || b[4] != '-') return false;
    if (may_carry(a, left_count) || may_carry(b, right_count)) return false;
    for (int i = 0; i < shared && shape[i]; i++) {
        if (shape[i] == '0') {
            if (!is_digit(a[i]) || !is_digit(b[i])) return false;
            *order = a[i] - b[i];
            if (*order != 0) return true;
        } else if ((a[i] != shape[i] && (i != 10 || a[i] != 'T')) ||
                   (b[i] != shape[i] && (i != 10 || b[i] != 'T'))) {
            return false;
        }
    }
    return false;
}

// SQLite's own heap limit is one for the process, with which one tenant's query could make another's
// fail. Each query has a thread, so its memory is counted per thread instead.
static _Thread_local long long used, limit;
static sqlite3_mem_methods inner;
static bool is_counting;

static bool has_room(long long bytes) { return limit == 0 || used + bytes <= limit; }

static void *counting_malloc(int bytes) {
    void *block = has_room(bytes) ? inner.xMalloc(bytes) : NULL;
    if (block) used += inner.xSize(block);
    return block;
}

static void counting_free(void *block) {
    used -= inner.xSize(block);
    inner.xFree(block);
}

static void *counting_realloc(void *old, int bytes) {
    long long old_bytes = inner.xSize(old);
    void *block = has_room(bytes - old_bytes) ? inner.xRealloc(old, bytes) : NULL;
    if (block) used += inner.xSize(block) - old_bytes;
    return block;
}

static void install_counting_allocator(void) {
    if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &inner) != SQLITE_OK) return;
    sqlite3_mem_methods counting = inner;
    counting.xMalloc = counting_malloc;
    counting.xFree = counting_free;
    counting.xRealloc = counting_realloc;
    is_counting = sqlite3_config(SQLITE_CONFIG_MALLOC, &counting) == SQLITE_OK;
}

bool martlet_sqlite_limit_thread_memory(size_t bytes) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install_counting_allocator);
    used = 0;
    limit = (long long)bytes;
    return is_counting;
}

char *martlet_sqlite_copy(const char *text) { return sqlite3_mprintf("%s", text); }

void martlet_sqlite_result_bytes(sqlite3_context *context, const void *bytes, size_t count,
                                 bool is_text) {
    if (!bytes) bytes = "";
    if (is_text) {
        sqlite3_result_text64(context, bytes, count, SQLITE_TRANSIENT, SQLITE_UTF8);
    } else {
        sqlite3_result_blob64(context, bytes, count, SQLITE_TRANSIENT);
    }
}

int martlet_sqlite_bind_bytes(sqlite3_stmt *statement, int index, const void *bytes, size_t count,
                              bool is_text) {
    if (!bytes) bytes = "";
    return is_text ? sqlite3_bind_text64(statement, index, bytes, count, SQLITE_TRANSIENT, SQLITE_UTF8)
                   : sqlite3_bind_blob64(statement, index, bytes, count, SQLITE_TRANSIENT);
}
