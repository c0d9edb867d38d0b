#include "martlet_sqlite.h"

#include <pthread.h>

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
    return sqlite3_drop_modules(db, NULL);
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
