import ArgumentParser
import MartletBytes

/// A key or a prefix, as a range in etcd's notation.
struct KeySelection: ParsableArguments {
    @Argument(help: "The key.")
    var key: String

    @Flag(help: "Match every key that starts with <key>. The empty prefix matches all keys.")
    var prefix = false

    var isEverything: Bool { prefix && key.isEmpty }

    /// etcd rejects an empty key, and reads the range from NUL to NUL as all keys.
    var start: ByteSlice { isEverything ? ByteSlice([0]) : ByteSlice(key) }

    /// The exclusive end, or empty for a single key.
    var end: ByteSlice {
        guard prefix else { return .empty }
        // UTF-8 never contains 0xff, so the last byte cannot overflow.
        guard let last = key.utf8.last else { return ByteSlice([0]) }
        return ByteSlice(Array(key.utf8.dropLast()) + [last + 1])
    }
}
