#ifndef MARTLET_CHECKSUM_H
#define MARTLET_CHECKSUM_H

#include <stddef.h>
#include <stdint.h>

/* CRC-32C of `count` bytes, going on from `seed` (0 to begin), by the processor's instruction where
   it has one and by tables where not. */
uint32_t martlet_crc32c(uint32_t seed, const void *bytes, size_t count);

/* CRC-32C of some bytes and `count` more behind them, by the checksums of both: the bytes are not
   looked at. */
uint32_t martlet_crc32c_joined(uint32_t first, uint32_t second, size_t count);

/* The table versions, for tests that compare them with the others. */
uint32_t martlet_crc32c_portable(uint32_t seed, const void *bytes, size_t count);
uint32_t martlet_crc32c_joined_portable(uint32_t first, uint32_t second, size_t count);

#endif
