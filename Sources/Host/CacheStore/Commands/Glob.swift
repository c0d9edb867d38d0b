public import MartletBytes

/// A pattern of `SCAN` and `KEYS`: `*`, `?`, `[a-c]`, `[^a]`, and `\` before a literal byte.
public struct Glob: Sendable {
    private enum Token {
        case star
        case literal(UInt8)
        case set([ClosedRange<UInt8>], isNegated: Bool)
    }

    private var tokens: [Token] = []

    public init(_ pattern: ByteSlice) {
        var rest = pattern.array[...]
        while let byte = rest.popFirst() {
            switch Unicode.Scalar(byte) {
            case "*": tokens.append(.star)
            case "?": tokens.append(.set([], isNegated: true))
            case "[": tokens.append(Self.set(in: &rest))
            case "\\": tokens.append(.literal(rest.popFirst() ?? byte))
            default: tokens.append(.literal(byte))
            }
        }
    }

    /// Only the latest star is ever retried, so no pattern takes exponential time.
    public func matches(_ text: ByteSlice) -> Bool {
        var (token, position) = (0, 0)
        var retry: (token: Int, position: Int)?
        while position < text.count {
            if token < tokens.count, case .star = tokens[token] {
                token += 1
                if token == tokens.count { return true }
                retry = (token, position)
            } else if token < tokens.count, Self.accepts(text[position], tokens[token]) {
                (token, position) = (token + 1, position + 1)
            } else {
                guard let last = retry else { return false }
                (token, position) = (last.token, last.position + 1)
                retry = (token, position)
            }
        }
        return tokens[token...].allSatisfy { if case .star = $0 { true } else { false } }
    }

    private static func accepts(_ byte: UInt8, _ token: Token) -> Bool {
        switch token {
        case .star: true
        case .literal(let literal): byte == literal
        case .set(let ranges, let isNegated): ranges.contains { $0.contains(byte) } != isNegated
        }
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
        return .set(ranges, isNegated: isNegated)
    }
}
