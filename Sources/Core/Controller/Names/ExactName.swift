/// A name that is compared, ordered and hashed by its UTF-8 bytes.
///
/// `String` equates canonically equivalent text, such as `K` and U+212A KELVIN SIGN, and its prefix
/// operations join a separator with a combining mark that follows it. Neither is safe for identities.
public struct ExactName: Sendable, Hashable, Comparable {
    public let text: String

    public init(_ text: String) { self.text = text }

    public static func == (left: ExactName, right: ExactName) -> Bool {
        left.text.utf8.elementsEqual(right.text.utf8)
    }

    public static func < (left: ExactName, right: ExactName) -> Bool {
        left.text.utf8.lexicographicallyPrecedes(right.text.utf8)
    }

    public func hash(into hasher: inout Hasher) {
        for byte in text.utf8 { hasher.combine(byte) }
        hasher.combine(UInt8.max)
    }

    /// The text after `prefix`, or nil if the name does not start with those bytes.
    public func removing(prefix: String) -> String? {
        guard text.utf8.starts(with: prefix.utf8) else { return nil }
        return String(decoding: text.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
    }

    /// Whether `other` has different bytes, but is canonically equivalent (Unicode Standard Annex 15).
    public func isLookalike(of other: String) -> Bool { text == other && self != ExactName(other) }

    /// False if no other text is canonically equivalent; only three ASCII characters have equivalents.
    public var mayHaveLookalikes: Bool {
        text.utf8.contains { $0 >= 0x80 || "K;`".utf8.contains($0) }
    }

    /// The name with its non-ASCII characters as code points, for errors that must tell lookalikes apart.
    var escaped: String { text.unicodeScalars.map { $0.escaped(asASCII: true) }.joined() }
}
