public import MartletModel

/// A pattern of `SCAN` and `KEYS`: `*`, `?`, `[a-c]`, `[^a]`, and `\` before a literal byte.
///
/// It matches under the store's lock, so it uses the Shift-And algorithm, which never backtracks. Bit `n`
/// of the state says that the text so far matches the first `n` tokens other than stars.
public struct Glob: Sendable {
    /// Matches one byte.
    private struct Token {
        var ranges: [ClosedRange<UInt8>] = []
        var isNegated = false
    }

    private let tokenCount: Int

    /// For each byte, as many words as `stars` has: the bits that it can set.
    private var masks: [UInt64]

    /// The bits that stay set, because a star follows.
    private var stars: [UInt64]

    public init(_ pattern: ByteSlice) {
        var (tokens, starPositions) = ([Token](), [Int]())
        var rest = pattern.array[...]
        while let byte = rest.popFirst() {
            switch Unicode.Scalar(byte) {
            case "*": starPositions.append(tokens.count)
            case "?": tokens.append(Token(isNegated: true))
            case "[": tokens.append(Self.set(in: &rest))
            default:
                let literal = byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte
                tokens.append(Token(ranges: [literal...literal]))
            }
        }
        tokenCount = tokens.count
        stars = Array(repeating: 0, count: tokens.count / 64 + 1)
        masks = Array(repeating: 0, count: 256 * stars.count)
        for bit in starPositions { stars[bit / 64] |= 1 << (bit % 64) }
        for (bit, token) in zip(1..., tokens) {
            let (word, mask) = (bit / 64, UInt64(1) << (bit % 64))
            for byte in token.ranges.joined() { masks[Int(byte) * stars.count + word] |= mask }
            guard token.isNegated else { continue }
            for byte in 0..<256 { masks[byte * stars.count + word] ^= mask }
        }
    }

    public func matches(_ text: ByteSlice) -> Bool {
        let (lastWord, lastBit) = (tokenCount / 64, UInt64(1) << (tokenCount % 64))
        var state = [UInt64](repeating: 0, count: stars.count)
        state[0] = 1
        for position in 0..<text.count {
            if state[lastWord] & stars[lastWord] & lastBit != 0 { return true }
            let row = Int(text[position]) * stars.count
            var (carry, alive): (UInt64, UInt64) = (0, 0)
            for word in state.indices {
                let old = state[word]
                state[word] = ((old << 1 | carry) & masks[row + word]) | (old & stars[word])
                carry = old >> 63
                alive |= state[word]
            }
            if alive == 0 { return false }
        }
        return state[lastWord] & lastBit != 0
    }

    /// The bytes with which every match of a pattern begins, up to its first special character.
    public static func literalPrefix(of pattern: ByteSlice) -> ByteSlice {
        ByteSlice(Array(pattern.array.prefix { !"*?[\\".utf8.contains($0) }))
    }

    /// False if no key with the prefix matches the pattern.
    public static func mayMatch(_ pattern: ByteSlice, keysUnder prefix: ByteSlice) -> Bool {
        let literal = literalPrefix(of: pattern)
        return literal.hasPrefix(prefix) || prefix.hasPrefix(literal)
    }

    /// Estimates the work of compiling the pattern and matching the entries' keys, in bytes.
    func cost(ofMatching entries: ArraySlice<Entry>) -> Int {
        cost(ofMatching: entries.lazy.map(\.key))
    }

    func cost(ofMatching keys: some Sequence<ByteSlice>) -> Int {
        keys.reduce(256 * (tokenCount + 1)) { $0 + 64 + $1.count * stars.count }
    }

    /// A set that is not closed ends with the pattern.
    private static func set(in rest: inout ArraySlice<UInt8>) -> Token {
        let isNegated = rest.first == UInt8(ascii: "^")
        if isNegated { rest.removeFirst() }
        var ranges: [ClosedRange<UInt8>] = []
        while let byte = rest.popFirst(), byte != UInt8(ascii: "]") {
            if byte == UInt8(ascii: "\\"), let literal = rest.popFirst() {
                ranges.append(literal...literal)
            } else if rest.count >= 2, rest.first == UInt8(ascii: "-") {
                rest.removeFirst()
                let other = rest.removeFirst()
                ranges.append(min(byte, other)...max(byte, other))
            } else {
                ranges.append(byte...byte)
            }
        }
        return Token(ranges: ranges, isNegated: isNegated)
    }
}
