public import MartletModel

/// A search for a substring that ignores ASCII case by default; the empty search matches everything.
public struct TextSearch: Sendable {
    private let needle: [UInt8]
    private let ignoresCase: Bool

    /// For each prefix of the needle, the length of its longest proper prefix that is also its suffix.
    ///
    /// This keeps the search linear (Knuth, Morris and Pratt), whatever the caller and the data are.
    private var fallback: [Int]

    public init(_ text: String, ignoresCase: Bool = true) {
        self.ignoresCase = ignoresCase
        needle = ignoresCase ? text.utf8.map(Self.folded) : Array(text.utf8)
        fallback = Array(repeating: 0, count: needle.count)
        for index in needle.indices.dropFirst() {
            fallback[index] = extend(fallback[index - 1], by: needle[index])
        }
    }

    public var isEmpty: Bool { needle.isEmpty }

    public func matches(_ bytes: ByteSlice) -> Bool { endOfMatch(in: bytes) != nil }

    /// Returns the position after the first match.
    public func endOfMatch(in bytes: ByteSlice) -> Int? {
        var (length, index) = (0, 0)
        while length < needle.count, index < bytes.count {
            length = extend(length, by: ignoresCase ? Self.folded(bytes[index]) : bytes[index])
            index += 1
        }
        return length == needle.count ? index : nil
    }

    private func extend(_ matched: Int, by byte: UInt8) -> Int {
        var length = matched
        while length > 0, needle[length] != byte { length = fallback[length - 1] }
        return needle[length] == byte ? length + 1 : 0
    }

    private static func folded(_ byte: UInt8) -> UInt8 {
        (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte) ? byte | 0x20 : byte
    }
}
