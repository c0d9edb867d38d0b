/// The limits of a reader, and what it accepts beyond RFC 8259.
public struct JSONOptions: Sendable {
    /// The number of containers that a value may be inside.
    ///
    /// Code that walks a `JSONValue` recurses. The default fits a 512 KiB stack without optimization.
    public var depthMax = 100

    /// The number of values in a text; each takes 24 to 100 bytes of a `JSONValue`.
    public var valuesMax = Int.max

    /// Containers that are nested deeper than this are empty in a `JSONValue`.
    public var keptDepthMax = Int.max

    /// Whether a repeated name has its first value instead of its last; it keeps its first position.
    public var keepsFirstDuplicate = false

    /// Accepts the comments of C and C++.
    public var allowsComments = false

    /// Reads the escape of an unpaired surrogate as U+FFFD.
    public var allowsLoneSurrogates = false
    public var allowsControlCharacters = false
    public var allowsTrailingCommas = false

    public init() {}
}

/// Why a text was rejected.
public struct JSONError: Error, Equatable, CustomStringConvertible {
    public enum Kind: Sendable { case malformed, truncated, tooLarge }

    public let kind: Kind

    /// The position, such as `line 2, column 3`.
    public let location: String
    public let message: String

    public var description: String { "invalid JSON at \(location): \(message)" }
}
