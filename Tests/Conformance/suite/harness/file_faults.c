// A preloaded library that fails file system calls on the paths below $FILE_FAULTS_ROOTS, which is a
// list separated by colons. file_faults.py maps the file $FILE_FAULTS_PLAN too, and changes it while
// the process runs. Each injected fault is appended to $FILE_FAULTS_LOG.
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <ctype.h>
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

// The bits follow FAULTS in file_faults.py.
enum { IO = 1, STALE = 2, NO_SPACE = 4, NO_DESCRIPTOR = 8, INTERRUPTED = 16, SHORT = 32, FAULT_COUNT = 6 };
static const int codes[FAULT_COUNT] = {EIO, ESTALE, ENOSPC, EMFILE, EINTR, 0};
static const char *names[FAULT_COUNT] = {"EIO", "ESTALE", "ENOSPC", "EMFILE", "EINTR", "short"};

// The faults that each kind of call can have.
enum {
    ANY = IO | STALE | INTERRUPTED,
    OPENS = ANY | NO_DESCRIPTOR,
    ALLOCATES = ANY | NO_SPACE,
    READS = ANY | SHORT,
    WRITES = ALLOCATES | SHORT,
};

// Calls that can have one of `faults` are counted from 1. Those from `first` to `last` fail, each with
// a probability of `rate` in a million. If `persistent`, the same call on the same path then keeps failing;
// `broken` is its hash. If `origin` is set, only its calls count. If `traces`, calls that pass are logged too.
static volatile struct {
    uint64_t faults, first, last, rate, seed, calls, persistent, broken, origin, traces;
} *plan;

static const char *roots, *log_path;

__attribute__((constructor)) static void map_plan(void) {
    const char *path = getenv("FILE_FAULTS_PLAN");
    roots = getenv("FILE_FAULTS_ROOTS");
    log_path = getenv("FILE_FAULTS_LOG");
    if (!path || !roots || !log_path) return;
    int file = syscall(SYS_openat, AT_FDCWD, path, O_RDWR | O_CLOEXEC);
    void *mapped = mmap(NULL, sizeof *plan, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) abort();
    syscall(SYS_close, file);
    plan = mapped;
}

// Writes the absolute form of `path` in the directory `at`, or the name of `at` if `path` is null.
static void resolve(int at, const char *path, char *whole, size_t size) {
    long length = 0;
    if (!path || path[0] != '/') {
        char link[40] = "/proc/self/cwd";
        if (at != AT_FDCWD) snprintf(link, sizeof link, "/proc/self/fd/%d", at);
        length = syscall(SYS_readlinkat, AT_FDCWD, link, whole, size - 2);
        if (length < 0) length = 0;
        if (path) whole[length++] = '/';
    }
    snprintf(whole + length, size - length, "%s", path ? path : "");
}

static int is_below_a_root(const char *path) {
    for (const char *root = roots; *root; root += *root == ':') {
        size_t length = strcspn(root, ":");
        if (strncmp(path, root, length) == 0 && (path[length] == '/' || !path[length])) return 1;
        root += length;
    }
    return 0;
}

// SplitMix64.
static uint64_t mix(uint64_t value) {
    value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9;
    value = (value ^ value >> 27) * 0x94d049bb133111eb;
    return value ^ value >> 31;
}

static uint64_t hash(uint64_t value, const char *text) {
    while (*text) value = mix(value + (unsigned char)*text++);
    return value;
}

// Hashes the distinct return addresses on the stack, relative to their binaries. It follows the frame
// pointers, which SwiftPM keeps, until one leaves the stack, as the tagged one of an async function does.
static uint64_t hash_callers(uint64_t value) {
    static __thread char *stack_end;
    if (!stack_end) {
        pthread_attr_t attributes;
        void *start;
        size_t size;
        if (pthread_getattr_np(pthread_self(), &attributes)) abort();
        pthread_attr_getstack(&attributes, &start, &size);
        pthread_attr_destroy(&attributes);
        stack_end = (char *)start + size;
    }
    enum { CALLERS_MAX = 64 };
    void *seen[CALLERS_MAX], **frame = __builtin_frame_address(0);
    struct dl_find_object binary;
    for (int count = 0; count < CALLERS_MAX && _dl_find_object(frame[1], &binary) == 0;) {
        int index = 0;
        while (index < count && seen[index] != frame[1]) index++;
        if (index == count) {
            seen[count++] = frame[1];
            value = mix(value + ((char *)frame[1] - (char *)binary.dlfo_map_start));
        }
        void **next = frame[0];
        if (next <= frame || next > (void **)stack_end - 2) break;
        frame = next;
    }
    return value;
}

// Identifies a call across runs: by its name, its callers, and its path without numbers and random IDs.
static uint64_t origin_of(const char *call, const char *path) {
    uint64_t value = hash(1, call);
    for (const unsigned char *next = (const unsigned char *)path; *next; next++)
        if (!isxdigit(*next)) value = mix(value + *next);
    return hash_callers(value);
}

static void record(uint64_t number, uint64_t origin, const char *fault, const char *call, const char *path) {
    char line[PATH_MAX + 100];
    int length = snprintf(line, sizeof line, "%lu %lu %s %s %s\n", number, origin, fault, call, path);
    int file = syscall(SYS_openat, AT_FDCWD, log_path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
    syscall(SYS_write, file, line, length);
    syscall(SYS_close, file);
}

// Returns the fault that this call gets, or 0. It changes errno only for a fault that is an error.
static int inject(const char *call, int possible, int at, const char *path) {
    int faults = plan ? plan->faults & possible : 0;
    if (!faults) return 0;
    int saved = errno;
    char whole[PATH_MAX];
    resolve(at, path, whole, sizeof whole);
    errno = saved;
    if (!is_below_a_root(whole)) return 0;
    uint64_t origin = plan->origin || plan->traces ? origin_of(call, whole) : 0;
    int counts = !plan->origin || origin == plan->origin;
    uint64_t number = counts ? __atomic_add_fetch(&plan->calls, 1, __ATOMIC_SEQ_CST) : 0;
    if (plan->traces) record(number, origin, "none", call, whole);
    errno = saved;
    uint64_t random = mix(mix(plan->seed) + number * 0x9e3779b97f4a7c15);
    uint64_t identity = plan->persistent ? hash(hash(1, call), whole) : 0;
    int is_chosen = number >= plan->first && number <= plan->last && random % 1000000 < plan->rate;
    if (!is_chosen && !(identity && identity == plan->broken)) return 0;
    plan->broken = identity;
    for (int skip = mix(random) % __builtin_popcount(faults); skip > 0; skip--) faults &= faults - 1;
    int index = __builtin_ctz(faults);
    record(number, origin, names[index], call, whole);
    errno = codes[index] ? codes[index] : saved;
    return 1 << index;
}

#define REAL(name)                                             \
    ({                                                         \
        static __typeof__(name) *found;                        \
        if (!found) found = dlsym(RTLD_NEXT, #name);           \
        found;                                                 \
    })

#define WRAP(type, name, parameters, arguments, possible, at, path, failure) \
    type name parameters { return inject(#name, possible, at, path) ? failure : REAL(name) arguments; }

#define BY_PATH(name, parameters, arguments, possible) \
    WRAP(int, name, parameters, arguments, possible, AT_FDCWD, path, -1)
#define BY_ENTRY(name, parameters, arguments, possible) \
    WRAP(int, name, parameters, arguments, possible, at, path, -1)
#define BY_FILE(name, parameters, arguments, possible) \
    WRAP(int, name, parameters, arguments, possible, file, NULL, -1)

BY_PATH(stat, (const char *path, struct stat *out), (path, out), ANY)
BY_PATH(lstat, (const char *path, struct stat *out), (path, out), ANY)
BY_PATH(stat64, (const char *path, struct stat64 *out), (path, out), ANY)
BY_PATH(lstat64, (const char *path, struct stat64 *out), (path, out), ANY)
BY_PATH(statvfs, (const char *path, struct statvfs *out), (path, out), ANY)
BY_PATH(statfs, (const char *path, struct statfs *out), (path, out), ANY)
BY_PATH(access, (const char *path, int mode), (path, mode), ANY)
BY_PATH(mkdir, (const char *path, mode_t mode), (path, mode), ALLOCATES)
BY_PATH(rmdir, (const char *path), (path), ANY)
BY_PATH(unlink, (const char *path), (path), ANY)
BY_PATH(chmod, (const char *path, mode_t mode), (path, mode), ANY)
BY_PATH(rename, (const char *path, const char *to), (path, to), ALLOCATES)
BY_ENTRY(fstatat, (int at, const char *path, struct stat *out, int flags), (at, path, out, flags), ANY)
BY_ENTRY(faccessat, (int at, const char *path, int mode, int flags), (at, path, mode, flags), ANY)
BY_ENTRY(mkdirat, (int at, const char *path, mode_t mode), (at, path, mode), ALLOCATES)
BY_ENTRY(unlinkat, (int at, const char *path, int flags), (at, path, flags), ANY)
BY_ENTRY(renameat, (int at, const char *path, int in, const char *to), (at, path, in, to), ALLOCATES)
BY_FILE(fstat, (int file, struct stat *out), (file, out), ANY)
BY_FILE(fstat64, (int file, struct stat64 *out), (file, out), ANY)
BY_FILE(fstatvfs, (int file, struct statvfs *out), (file, out), ANY)
BY_FILE(fstatfs, (int file, struct statfs *out), (file, out), ANY)
BY_FILE(fchmod, (int file, mode_t mode), (file, mode), ANY)
BY_FILE(fchown, (int file, uid_t user, gid_t group), (file, user, group), ANY)
BY_FILE(flock, (int file, int operation), (file, operation), ANY)
BY_FILE(fsync, (int file), (file), ALLOCATES)
BY_FILE(fdatasync, (int file), (file), ALLOCATES)
BY_FILE(syncfs, (int file), (file), ALLOCATES)
BY_FILE(ftruncate, (int file, off_t size), (file, size), ALLOCATES)
BY_FILE(ftruncate64, (int file, off_t size), (file, size), ALLOCATES)
BY_FILE(fallocate, (int file, int mode, off_t at, off_t size), (file, mode, at, size), ALLOCATES)
BY_FILE(sync_file_range, (int file, off_t at, off_t size, unsigned how), (file, at, size, how), ALLOCATES)
WRAP(int, posix_fallocate, (int file, off_t at, off_t size), (file, at, size), ALLOCATES, file, NULL, errno)
WRAP(int, posix_fadvise, (int file, off_t at, off_t size, int advice), (file, at, size, advice), ANY, file,
     NULL, errno)
WRAP(off_t, lseek, (int file, off_t to, int whence), (file, to, whence), IO | STALE, file, NULL, -1)
WRAP(ssize_t, readlink, (const char *path, char *out, size_t size), (path, out, size), ANY, AT_FDCWD, path, -1)
WRAP(ssize_t, readlinkat, (int at, const char *path, char *out, size_t size), (at, path, out, size), ANY, at, path, -1)
WRAP(char *, realpath, (const char *path, char *out), (path, out), ANY, AT_FDCWD, path, NULL)
WRAP(char *, mkdtemp, (char *path), (path), ALLOCATES, AT_FDCWD, path, NULL)
WRAP(FILE *, fopen, (const char *path, const char *mode), (path, mode), OPENS, AT_FDCWD, path, NULL)
WRAP(FILE *, fopen64, (const char *path, const char *mode), (path, mode), OPENS, AT_FDCWD, path, NULL)
WRAP(DIR *, opendir, (const char *path), (path), OPENS, AT_FDCWD, path, NULL)
WRAP(DIR *, fdopendir, (int file), (file), IO | STALE, file, NULL, NULL)
WRAP(struct dirent *, readdir, (DIR *stream), (stream), IO | STALE, dirfd(stream), NULL, NULL)

#define OPEN(name, parameters, at)                                                                  \
    int name parameters {                                                                           \
        va_list rest;                                                                               \
        va_start(rest, flags);                                                                      \
        int creates = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE;                          \
        int mode = creates ? va_arg(rest, int) : 0;                                                 \
        va_end(rest);                                                                               \
        if (inject(#name, creates ? OPENS | NO_SPACE : OPENS, at, path)) return -1;                 \
        return REAL(openat)(at, path, flags, mode);                                                 \
    }

OPEN(open, (const char *path, int flags, ...), AT_FDCWD)
OPEN(open64, (const char *path, int flags, ...), AT_FDCWD)
OPEN(openat, (int at, const char *path, int flags, ...), at)

// As on Linux, the descriptor is closed even if the call fails.
int close(int file) {
    int fault = inject("close", ALLOCATES, file, NULL), code = errno;
    int result = REAL(close)(file);
    if (fault) errno = code;
    return fault ? -1 : result;
}

// Half of a transfer, in whole blocks if it has several, because direct I/O accepts nothing else.
static size_t shorten(size_t count) { return count >= 8192 ? count / 8192 * 4096 : (count + 1) / 2; }

#define TRANSFER(name, parameters, arguments, possible)      \
    ssize_t name parameters {                                \
        int fault = inject(#name, possible, file, NULL);     \
        if (fault == SHORT) count = shorten(count);          \
        return fault & ~SHORT ? -1 : REAL(name) arguments;   \
    }

TRANSFER(read, (int file, void *bytes, size_t count), (file, bytes, count), READS)
TRANSFER(pread, (int file, void *bytes, size_t count, off_t at), (file, bytes, count, at), READS)
TRANSFER(pread64, (int file, void *bytes, size_t count, off_t at), (file, bytes, count, at), READS)
TRANSFER(write, (int file, const void *bytes, size_t count), (file, bytes, count), WRITES)
TRANSFER(pwrite, (int file, const void *bytes, size_t count, off_t at), (file, bytes, count, at), WRITES)
TRANSFER(pwrite64, (int file, const void *bytes, size_t count, off_t at), (file, bytes, count, at), WRITES)
TRANSFER(sendfile, (int socket, int file, off_t *at, size_t count), (socket, file, at, count), READS)

ssize_t pwritev(int file, const struct iovec *parts, int count, off_t at) {
    int fault = inject("pwritev", WRITES, file, NULL);
    if (fault == SHORT && count > 0) return REAL(pwrite)(file, parts->iov_base, shorten(parts->iov_len), at);
    return fault & ~SHORT ? -1 : REAL(pwritev)(file, parts, count, at);
}
