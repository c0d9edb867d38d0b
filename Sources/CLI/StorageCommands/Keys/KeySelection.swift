import ArgumentParser
import MartletBytes
import MartletCLISupport

/// A key or a prefix, as a range in etcd's notation.
struct KeySelection: ParsableArguments {
    @Argument(help: "The key.")
    var key: ByteArgument

    @Flag(help: "Match every key that starts with <key>. The empty prefix matches all keys.")
    var prefix = false

    var isEverything: Bool { prefix && key.bytes.isEmpty }

    /// etcd rejects an empty key, and reads the range from NUL to NUL as all keys.
    var start: ByteSlice { isEverything ? ByteSlice([0]) : key.slice }

    /// The exclusive end, or empty for a single key.
    var end: ByteSlice {
        guard prefix else { return .empty }
        let bytes = key.bytes
        guard let last = bytes.lastIndex(where: { $0 < 0xff }) else { return ByteSlice([0]) }
        return ByteSlice(Array(bytes[..<last]) + [bytes[last] + 1])
    }
}
