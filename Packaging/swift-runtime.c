// Works around a null dereference in the runtime of Swift 6.3. Tools/build links it into the programs.
//
// A conformance lookup walks up the superclasses. If a class's metadata is not yet transitively complete, the
// lookup asks for the state of its superclass, even if it has none. That can happen whenever two threads use
// a generic class for the first time. The linker can redirect the call only in a statically linked runtime.
#include <stddef.h>

enum { METADATA_COMPLETE = 0 };

struct metadata_response {
    const void *type;
    size_t state;
};

__attribute__((swiftcall)) struct metadata_response __real_swift_checkMetadataState(size_t request, const void *type);

__attribute__((swiftcall)) struct metadata_response __wrap_swift_checkMetadataState(size_t request, const void *type) {
    if (!type) return (struct metadata_response){NULL, METADATA_COMPLETE};
    return __real_swift_checkMetadataState(request, type);
}
