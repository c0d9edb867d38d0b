internal import MartletModel

/// A range of keys in byte order, and the type and format of their values.
///
/// ```swift
/// let flags = KeyRange<Bool>(prefix: "flags/")
/// ```
public struct KeyRange<Value: Sendable>: Sendable {
    private let lowerBound: ByteSlice

    /// The exclusive end, or nil if the range has none.
    private let upperBound: ByteSlice?

    /// Converts the keys' values to and from bytes.
    public let codec: Codec<Value>

    /// Selects the keys that start with a prefix.
    ///
    /// - Parameters:
    ///   - prefix: The prefix; an empty one selects all keys.
    ///   - codec: The format of the values.
    public init(prefix: String, codec: Codec<Value>) {
        self.init(prefixBytes: Array(prefix.utf8), codec: codec)
    }

    /// Selects the keys that start with a prefix that is not text.
    ///
    /// - Parameters:
    ///   - prefixBytes: The prefix; an empty one selects all keys.
    ///   - codec: The format of the values.
    public init(prefixBytes: [UInt8], codec: Codec<Value>) {
        lowerBound = ByteSlice(prefixBytes)
        upperBound = prefixBytes.lastIndex { $0 < 0xff }.map {
            ByteSlice(Array(prefixBytes[..<$0]) + [prefixBytes[$0] + 1])
        }
        self.codec = codec
    }

    /// Selects the keys between two names.
    ///
    /// - Parameters:
    ///   - start: The first name in the range.
    ///   - end: The first name after the range, or nil for all later keys.
    ///   - codec: The format of the values.
    public init(from start: String, to end: String?, codec: Codec<Value>) {
        lowerBound = ByteSlice(start)
        upperBound = end.map { ByteSlice($0) }
        self.codec = codec
    }

    /// The key whose name is the range's prefix followed by `suffix`.
    ///
    /// - Parameter suffix: The rest of the key's name.
    public subscript(suffix: String) -> Key<Value> {
        Key(bytes: lowerBound.array + Array(suffix.utf8), codec: codec)
    }

    /// The range in etcd's notation, which has no empty key and reads a NUL end as "all later keys".
    var bounds: (key: ByteSlice, end: ByteSlice) {
        let first = lowerBound.isEmpty ? "\0" : lowerBound
        guard let upperBound else { return (first, "\0") }
        return upperBound > first ? (first, upperBound) : ("\u{1}", "\u{1}")
    }

    func contains(_ key: ByteSlice) -> Bool {
        key >= lowerBound && upperBound.map { key < $0 } ?? true
    }
}

extension KeyRange where Value: Codable {
    /// Selects the keys with a prefix; `String` and `[UInt8]` values are stored as they are, and others as JSON.
    ///
    /// - Parameter prefix: The prefix; an empty one selects all keys.
    public init(prefix: String) { self.init(prefix: prefix, codec: .standard) }

    /// Selects the keys between two names, with the same value formats as ``init(prefix:)``.
    ///
    /// - Parameters:
    ///   - start: The first name in the range.
    ///   - end: The first name after the range, or nil for all later keys.
    public init(from start: String, to end: String?) {
        self.init(from: start, to: end, codec: .standard)
    }
}
