// A C interface to libprotobuf's parser and descriptor validation. The functions keep no state and can
// be called from any thread. Descriptors cross the interface in their serialized form.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// The output of an operation, or its error message.
typedef struct martlet_proto_result martlet_proto_result;

// Parses .proto text into a FileDescriptorProto whose type names and options are as written.
martlet_proto_result *_Nonnull martlet_proto_parse(const uint8_t *_Nullable text, size_t size);

// Resolves and validates the last file of a FileDescriptorSet. The other files are its dependencies,
// which must have been linked before, each after its own dependencies.
//
// The output is a FileDescriptorSet with the linked file twice: as protoc would write it, and with its
// options converted back to `uninterpreted_option`, so that they can be printed.
martlet_proto_result *_Nonnull martlet_proto_link(const uint8_t *_Nullable set, size_t size);

// Returns the FileDescriptorProto of a google/protobuf/*.proto file; fails for any other path.
martlet_proto_result *_Nonnull martlet_proto_well_known(const uint8_t *_Nullable path, size_t size);

bool martlet_proto_failed(const martlet_proto_result *_Nonnull result);

size_t martlet_proto_size(const martlet_proto_result *_Nonnull result);

// Copies `martlet_proto_size` bytes to `bytes` and frees the result.
void martlet_proto_finish(martlet_proto_result *_Nonnull result, uint8_t *_Nullable bytes);

#ifdef __cplusplus
}
#endif
