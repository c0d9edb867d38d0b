/* The crashed thread may hold any lock, so the handler does not allocate, use stdio or call Swift.
 * Whatever needs those is prepared when it is installed. */
#define _GNU_SOURCE
#include "crash.h"

#include <link.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>
#include <unwind.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* A line of at most PIPE_BUF bytes does not interleave with those of other threads. */
enum { FRAMES_MAX = 64, LINE_BYTES_MAX = 4096, REPORT_SECONDS_MAX = 10 };

static struct fatal_signal {
    int number;
    const char *name;
    struct sigaction previous;
} signals[] = {
    {.number = SIGILL, .name = "SIGILL"},
    {.number = SIGTRAP, .name = "SIGTRAP"},
    {.number = SIGABRT, .name = "SIGABRT"},
/* A sanitizer reports these itself, in more detail. */
#if !__has_feature(address_sanitizer) && !__has_feature(thread_sanitizer)
    {.number = SIGSEGV, .name = "SIGSEGV"},
    {.number = SIGBUS, .name = "SIGBUS"},
    {.number = SIGFPE, .name = "SIGFPE"},
#endif
};

/* The executable segments that were loaded at installation. The program's own have an empty name. */
static struct segment {
    uintptr_t base, start, end;
    char name[32];
} segments[64];
static size_t segment_count;

static struct {
    char node[256], version[32], build_id[65];
    bool is_json;
} process;

/* The first thread to crash owns `crash` and `line`. */
static atomic_int crashed_thread;
static struct {
    const struct fatal_signal *signal;
    uintptr_t frames[FRAMES_MAX];
    volatile size_t frame_count;
} crash;
static char line[LINE_BYTES_MAX];
static size_t line_length;

static void put_character(char character) {
    if (line_length < sizeof line) line[line_length++] = character;
}

static void put(const char *text) {
    while (*text) put_character(*text++);
}

/* Replaces the characters that either log format would have to quote or escape. */
static void put_word(const char *text) {
    for (; *text; text++) put_character(*text > ' ' && *text < 0x7f && !strchr("\"\\=", *text) ? *text : '_');
}

static void put_number(uint64_t number, unsigned base, int width) {
    if (number >= base || width > 1) put_number(number / base, base, width - 1);
    put_character("0123456789abcdef"[number % base]);
}

static void begin_field(const char *name) {
    if (process.is_json) {
        put(line_length ? "\",\"" : "{\"");
    } else if (line_length) {
        put(" ");
    }
    put(name);
    put(process.is_json ? "\":\"" : "=");
}

static void put_field(const char *name, const char *word) {
    begin_field(name);
    put_word(word);
}

static int days_in(int year, int month) {
    if (month == 2) return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28;
    return month == 4 || month == 6 || month == 9 || month == 11 ? 30 : 31;
}

/* Writes RFC 3339 without gmtime_r, which takes a lock. */
static void put_time(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    int year = 1970, month = 1;
    long day = now.tv_sec / 86400, second = now.tv_sec % 86400;
    while (day >= days_in(year, month)) {
        day -= days_in(year, month);
        year += month / 12;
        month = month % 12 + 1;
    }
    long parts[] = {year, month, day + 1, second / 3600, second / 60 % 60, second % 60, now.tv_nsec / 1000000};
    for (size_t index = 0; index < COUNT(parts); index++) {
        put_number(parts[index], 10, index == COUNT(parts) - 1 ? 3 : 2);
        put_character("--T::.Z"[index]);
    }
}

/* Writes an address as its file has it, which does not depend on where the file was loaded. */
static void put_frame(uintptr_t address) {
    struct segment found = {.name = "unknown"};
    for (size_t index = 0; index < segment_count; index++) {
        if (segments[index].start <= address && address < segments[index].end) found = segments[index];
    }
    put_word(found.name);
    put(found.name[0] ? "+0x" : "0x");
    put_number(address - found.base, 16, 1);
}

static void write_report(void) {
    char thread[17] = "unknown";
    prctl(PR_GET_NAME, thread);
    line_length = 0;
    begin_field("time");
    put_time();
    put_field("level", "error");
    put_field("node", process.node);
    put_field("msg", "crashed");
    put_field("signal", crash.signal->name);
    put_field("thread", thread);
    put_field("version", process.version);
    put_field("build_id", process.build_id[0] ? process.build_id : "none");
    begin_field("backtrace");
    if (!process.is_json) put("\"");
    for (size_t index = 0; index < crash.frame_count; index++) {
        if (index > 0) put(" ");
        put_frame(crash.frames[index]);
    }
    put(process.is_json ? "\"}\n" : "\"\n");
    (void)!write(STDERR_FILENO, line, line_length);
}

/* Skips the handler's frames. A return address is moved back by one, into the call that it follows. */
static _Unwind_Reason_Code add_frame(struct _Unwind_Context *context, void *unused __attribute__((unused))) {
    int is_interrupted = 0;
    uintptr_t address = _Unwind_GetIPInfo(context, &is_interrupted);
    if (is_interrupted || (crash.frame_count > 0 && address != 0)) {
        crash.frames[crash.frame_count++] = address - !is_interrupted;
    }
    return crash.frame_count < FRAMES_MAX ? _URC_NO_REASON : _URC_END_OF_STACK;
}

static void set_handler(int number, void (*handler)(int)) {
    sigaction(number, &(struct sigaction){.sa_handler = handler}, NULL);
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, number);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

static void end_process(int unused __attribute__((unused))) {
    set_handler(crash.signal->number, SIG_DFL);
    raise(crash.signal->number);
    /* Process 1 of a container ignores the signals that it sends to itself. */
    _exit(128 + crash.signal->number);
}

static void handle(int number, siginfo_t *info, void *context) {
    int owner = 0;
    if (atomic_compare_exchange_strong(&crashed_thread, &owner, gettid())) {
        for (crash.signal = signals; crash.signal->number != number;) crash.signal++;
        /* A full log pipe must not keep a crashed node running. */
        set_handler(SIGALRM, end_process);
        alarm(REPORT_SECONDS_MAX);
        _Unwind_Backtrace(add_frame, NULL);
    } else if (owner != gettid()) {
        for (;;) pause();
    }
    /* If a damaged stack crashes the unwinder, the nested call reports the frames found so far. */
    if (line_length == 0) write_report();
    const struct sigaction *previous = &crash.signal->previous;
    /* For example Swift's backtracer, which debug builds have. */
    if (owner == 0 && previous->sa_flags & SA_SIGINFO) previous->sa_sigaction(number, info, context);
    end_process(0);
}

static void find_build_id(const char *notes, size_t size) {
    for (const char *end = notes + size; notes + sizeof(ElfW(Nhdr)) <= end;) {
        const ElfW(Nhdr) *note = (const void *)notes;
        const char *name = (const char *)(note + 1), *value = name + (note->n_namesz + 3) / 4 * 4;
        if (note->n_type == NT_GNU_BUILD_ID && note->n_namesz == 4 && memcmp(name, "GNU", 4) == 0) {
            for (size_t index = 0; index < note->n_descsz && index < sizeof process.build_id / 2; index++) {
                snprintf(process.build_id + 2 * index, 3, "%02x", (unsigned char)value[index]);
            }
        }
        notes = value + (note->n_descsz + 3) / 4 * 4;
    }
}

static int add_file(struct dl_phdr_info *file, size_t size __attribute__((unused)),
                    void *unused __attribute__((unused))) {
    for (int index = 0; index < file->dlpi_phnum; index++) {
        const ElfW(Phdr) *header = &file->dlpi_phdr[index];
        uintptr_t start = file->dlpi_addr + header->p_vaddr;
        if (header->p_type == PT_NOTE && !file->dlpi_name[0]) find_build_id((char *)start, header->p_memsz);
        if (header->p_type != PT_LOAD || !(header->p_flags & PF_X) || segment_count == COUNT(segments)) continue;
        struct segment *segment = &segments[segment_count++];
        *segment = (struct segment){.base = file->dlpi_addr, .start = start, .end = start + header->p_memsz};
        snprintf(segment->name, sizeof segment->name, "%s", basename(file->dlpi_name));
    }
    return 0;
}

void martlet_report_crashes(const char *node, const char *version, bool is_json) {
    snprintf(process.node, sizeof process.node, "%s", node);
    snprintf(process.version, sizeof process.version, "%s", version);
    process.is_json = is_json;
    dl_iterate_phdr(add_file, NULL);
    /* The unwinder initializes itself on first use. */
    _Unwind_Backtrace(add_frame, NULL);
    struct sigaction action = {.sa_sigaction = handle, .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER};
    for (size_t index = 0; index < COUNT(signals); index++) {
        sigaction(signals[index].number, &action, &signals[index].previous);
    }
}
