// The system's SQLite, and the parts of its interface that Swift cannot call: macros and variadic
// functions.
#pragma once

#if !__has_include(<sqlite3.h>)
#error "libsqlite3 is missing: run Tools/libraries, or any build target of the Makefile"
#endif

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>

// A virtual table and its cursor, each with the Swift object that implements it.
typedef struct {
    sqlite3_vtab base;
    void *_Nonnull object;
} martlet_sqlite_table;

typedef struct {
    sqlite3_vtab_cursor base;
    void *_Nonnull object;
} martlet_sqlite_cursor;

// Turns off extensions, double-quoted strings and all table modules.
int martlet_sqlite_restrict(sqlite3 *_Nonnull db);

// Makes later statements compute their subqueries, instead of merging them into the enclosing query.
void martlet_sqlite_keep_subqueries(sqlite3 *_Nonnull db);

// The fast path of the collations for times. It orders texts that are identical, that are no times, or
// that are times in UTC with a differing digit, and returns false for others.
bool martlet_compare_plainly(const void *_Nullable left, int left_count,
                             const void *_Nullable right, int right_count, int *_Nonnull order);

// Limits the memory that SQLite allocates on the calling thread, which must not have a connection yet.
// Returns false if the process has used SQLite before, because its allocator is then fixed.
bool martlet_sqlite_limit_thread_memory(size_t bytes);

// Returns a copy of the text that SQLite can free.
char *_Nullable martlet_sqlite_copy(const char *_Nonnull text);

// These copy the bytes, and take a null pointer for an empty value instead of SQL's NULL.
void martlet_sqlite_result_bytes(sqlite3_context *_Nullable context, const void *_Nullable bytes,
                                 size_t count, bool is_text);
int martlet_sqlite_bind_bytes(sqlite3_stmt *_Nonnull statement, int index,
                              const void *_Nullable bytes, size_t count, bool is_text);
