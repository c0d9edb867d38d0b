#include "checksum.h"

#include <pthread.h>
#include <string.h>

/* Reflected polynomial of CRC-32C. */
#define POLYNOMIAL 0x82f63b78u

static uint32_t table[8][256];
static pthread_once_t table_once = PTHREAD_ONCE_INIT;

static void fill_table(void) {
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t crc = byte;
        for (int bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ ((crc & 1) ? POLYNOMIAL : 0);
        table[0][byte] = crc;
    }
    for (int slice = 1; slice < 8; slice++)
        for (int byte = 0; byte < 256; byte++)
            table[slice][byte] =
                (table[slice - 1][byte] >> 8) ^ table[0][table[slice - 1][byte] & 0xff];
}

/* Slicing by eight: one look-up a byte, eight bytes a round. */
uint32_t martlet_crc32c_portable(uint32_t seed, const void *bytes, size_t count) {
    pthread_once(&table_once, fill_table);
    const uint8_t *next = bytes;
    uint32_t crc = ~seed;
    for (; count >= 8; count -= 8, next += 8) {
        uint32_t low = crc ^ ((uint32_t)next[0] | (uint32_t)next[1] << 8 | (uint32_t)next[2] << 16 |
                              (uint32_t)next[3] << 24);
        crc = table[7][low & 0xff] ^ table[6][(low >> 8) & 0xff] ^ table[5][(low >> 16) & 0xff] ^
              table[4][low >> 24] ^ table[3][next[4]] ^ table[2][next[5]] ^ table[1][next[6]] ^
              table[0][next[7]];
    }
    for (; count > 0; count--, next++) crc = (crc >> 8) ^ table[0][(crc ^ *next) & 0xff];
    return ~crc;
}

/* What becomes of a checksum's inner state when `count` zeros follow. */
static uint32_t zeros_portable(uint32_t crc, size_t count) {
    pthread_once(&table_once, fill_table);
    for (; count >= 4; count -= 4)
        crc = table[3][crc & 0xff] ^ table[2][crc >> 8 & 0xff] ^ table[1][crc >> 16 & 0xff] ^
              table[0][crc >> 24];
    for (; count > 0; count--) crc = (crc >> 8) ^ table[0][crc & 0xff];
    return crc;
}

/* Each architecture supplies its CRC-32C instruction for eight bytes and for one, the attribute that
   enables it in a function, and a run-time test for it. */
#if defined(__x86_64__)
#include <nmmintrin.h>

#define HARDWARE __attribute__((target("sse4.2")))
#define crc_word(crc, word) _mm_crc32_u64(crc, word)
#define crc_byte(crc, byte) _mm_crc32_u8((uint32_t)(crc), byte)
#define has_hardware() __builtin_cpu_supports("sse4.2")
#elif defined(__aarch64__) && defined(__AARCH64EL__) && defined(__linux__)
#include <arm_acle.h>
#include <sys/auxv.h>

/* The CRC extension is optional in Armv8.0 and mandatory from Armv8.1. */
#define HARDWARE __attribute__((target("crc")))
#define crc_word(crc, word) __crc32cd((uint32_t)(crc), word)
#define crc_byte(crc, byte) __crc32cb((uint32_t)(crc), byte)
#define has_hardware() (getauxval(AT_HWCAP) & HWCAP_CRC32)
#endif

#ifdef HARDWARE
/* The instruction takes up to three cycles, and one may begin in each: so three lanes are computed side by
   side, and their checksums put together (Gopal et al., Fast CRC Computation for iSCSI Polynomial Using
   CRC32 Instruction, Intel 2011). A checksum is moved over the lane behind it by tables, as that is
   linear. */
#define LANE_LONG 4096
#define LANE_SHORT 256

static uint32_t shift_long[4][256], shift_short[4][256];
static pthread_once_t shift_once = PTHREAD_ONCE_INIT;

/* What becomes of each byte of a checksum when `count` zeros follow. */
HARDWARE static void fill_shift(uint32_t shift[4][256], size_t count) {
    for (int bit = 0; bit < 32; bit++) {
        uint64_t crc = 1u << bit;
        for (size_t word = 0; word < count / 8; word++) crc = crc_word(crc, 0);
        uint32_t *row = shift[bit / 8];
        int power = 1 << bit % 8;
        for (int lower = 0; lower < power; lower++) row[power + lower] = row[lower] ^ (uint32_t)crc;
    }
}

static void fill_shifts(void) {
    fill_shift(shift_long, LANE_LONG);
    fill_shift(shift_short, LANE_SHORT);
}

static inline uint64_t shifted(uint32_t shift[4][256], uint64_t crc) {
    return shift[0][crc & 0xff] ^ shift[1][crc >> 8 & 0xff] ^ shift[2][crc >> 16 & 0xff] ^
           shift[3][crc >> 24 & 0xff];
}

/* Three lanes of `lane` bytes each. */
HARDWARE static inline uint64_t
crc32c_lanes(uint64_t crc, const uint8_t *bytes, size_t lane, uint32_t shift[4][256]) {
    uint64_t second = 0, third = 0;
    for (const uint8_t *next = bytes; next < bytes + lane; next += 8) {
        uint64_t words[3];
        memcpy(&words[0], next, 8);
        memcpy(&words[1], next + lane, 8);
        memcpy(&words[2], next + 2 * lane, 8);
        crc = crc_word(crc, words[0]);
        second = crc_word(second, words[1]);
        third = crc_word(third, words[2]);
    }
    return shifted(shift, shifted(shift, crc) ^ second) ^ third;
}

HARDWARE static uint32_t crc32c_hardware(uint32_t seed, const void *bytes, size_t count) {
    const uint8_t *next = bytes;
    uint64_t crc = (uint32_t)~seed;
    if (count >= 3 * LANE_SHORT) pthread_once(&shift_once, fill_shifts);
    for (; count >= 3 * LANE_LONG; count -= 3 * LANE_LONG, next += 3 * LANE_LONG)
        crc = crc32c_lanes(crc, next, LANE_LONG, shift_long);
    for (; count >= 3 * LANE_SHORT; count -= 3 * LANE_SHORT, next += 3 * LANE_SHORT)
        crc = crc32c_lanes(crc, next, LANE_SHORT, shift_short);
    for (; count >= 8; count -= 8, next += 8) {
        uint64_t word;
        memcpy(&word, next, sizeof word);
        crc = crc_word(crc, word);
    }
    for (; count > 0; count--, next++) crc = crc_byte(crc, *next);
    return ~(uint32_t)crc;
}

HARDWARE static uint32_t zeros_hardware(uint32_t state, size_t count) {
    uint64_t crc = state;
    pthread_once(&shift_once, fill_shifts);
    for (; count >= LANE_LONG; count -= LANE_LONG) crc = shifted(shift_long, crc);
    for (; count >= LANE_SHORT; count -= LANE_SHORT) crc = shifted(shift_short, crc);
    for (; count >= 8; count -= 8) crc = crc_word(crc, 0);
    for (; count > 0; count--) crc = crc_byte(crc, 0);
    return (uint32_t)crc;
}

static uint32_t zeros(uint32_t crc, size_t count) {
    return has_hardware() ? zeros_hardware(crc, count) : zeros_portable(crc, count);
}

uint32_t martlet_crc32c(uint32_t seed, const void *bytes, size_t count) {
    if (has_hardware()) return crc32c_hardware(seed, bytes, count);
    return martlet_crc32c_portable(seed, bytes, count);
}
#else
static uint32_t zeros(uint32_t crc, size_t count) { return zeros_portable(crc, count); }

uint32_t martlet_crc32c(uint32_t seed, const void *bytes, size_t count) {
    return martlet_crc32c_portable(seed, bytes, count);
}
#endif

uint32_t martlet_crc32c_joined_portable(uint32_t first, uint32_t second, size_t count) {
    return zeros_portable(first, count) ^ second;
}

/* A checksum is linear but for the ones that it begins with, and those cancel out. */
uint32_t martlet_crc32c_joined(uint32_t first, uint32_t second, size_t count) {
    return zeros(first, count) ^ second;
}
