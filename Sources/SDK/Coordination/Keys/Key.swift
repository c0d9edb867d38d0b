internal import MartletModel

/// The name of a key, and the type and format of its value.
///
/// ```swift
/// let limits = Key<Limits>("config/limits")
/// ```
///
/// A string literal can stand for a key wherever the type of its value is evident.
public struct Key<Value: Sendable>: Sendable {
    let slice: ByteSlice

    /// Converts the key's values to and from bytes.
    public let codec: Codec<Value>

    /// The key's name, in which invalid UTF-8 is replaced.
    public var name: String { slice.text }

    /// The key's exact name.
    public var bytes: [UInt8] { slice.array }

    /// Creates a key with values in any format.
    ///
    /// - Parameters:
    ///   - name: The key's name, which must not be empty.
    ///   - codec: The format of its values.
    public init(_ name: String, codec: Codec<Value>) { self.init(slice: ByteSlice(name), codec) }

    /// Creates a key whose name is not text.
    ///
    /// - Parameters:
    ///   - bytes: The key's name, which must not be empty.
    ///   - codec: The format of its values.
    public init(bytes: [UInt8], codec: Codec<Value>) { self.init(slice: ByteSlice(bytes), codec) }

    init(slice: ByteSlice, _ codec: Codec<Value>) {
        self.slice = slice
        self.codec = codec
    }
}

extension Key: Hashable, CustomStringConvertible {
    /// The key's name.
    public var description: String { name }

    /// Compares the names of two keys, and ignores their codecs.
    ///
    /// - Parameters:
    ///   - left: A key.
    ///   - right: Another key.
    /// - Returns: Whether the names have the same bytes.
    public static func == (left: Key, right: Key) -> Bool { left.slice == right.slice }

    /// Hashes the key's name.
    ///
    /// - Parameter hasher: Receives the name.
    public func hash(into hasher: inout Hasher) { hasher.combine(slice) }
}

extension Key where Value: Codable {
    /// Creates a key that stores `String` and `[UInt8]` values as they are, and others as JSON.
    ///
    /// - Parameter name: The key's name, which must not be empty.
    public init(_ name: String) { self.init(name, codec: .standard) }
}

extension Key: ExpressibleByUnicodeScalarLiteral, ExpressibleByExtendedGraphemeClusterLiteral,
    ExpressibleByStringLiteral, ExpressibleByStringInterpolation
where Value: Codable {
    /// Creates a key with the same value formats as ``init(_:)``.
    ///
    /// - Parameter name: The key's name.
    public init(stringLiteral name: String) { self.init(name, codec: .standard) }
}

extension Codec where Value: Codable & Sendable {
    /// The choice is made at run time, so that generic code stores the same bytes as other code.
    static var standard: Codec {
        Codec<String>.string as? Codec ?? Codec<[UInt8]>.bytes as? Codec ?? .json
    }
}
