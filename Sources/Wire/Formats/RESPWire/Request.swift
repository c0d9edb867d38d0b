public import MartletModel

/// One command as a client sent it: its name, and then its arguments.
public struct Request: Sendable {
    /// The buffer that holds the request, usually among others.
    var bytes: [UInt8] = []

    /// Where the request begins in `bytes`; `ranges` count from here.
    var start = 0
    var ranges: [Range<Int>] = []

    public init(_ arguments: [ByteSlice] = []) {
        ranges.reserveCapacity(arguments.count)
        bytes.reserveCapacity(arguments.reduce(0) { $0 + $1.count })
        for argument in arguments {
            ranges.append(bytes.count..<bytes.count + argument.count)
            bytes.append(slice: argument)
        }
    }

    /// The number of arguments, including the name.
    public var count: Int { ranges.count }

    /// Roughly the size of the request.
    public var byteCount: Int { ranges.last?.upperBound ?? 0 }

    /// An argument, which shares the parser's buffer; a caller that keeps it should compact it.
    public subscript(index: Int) -> ByteSlice {
        let range = ranges[index]
        return ByteSlice(bytes)[start + range.lowerBound..<start + range.upperBound]
    }

    /// The same request without the rest of the parser's buffer.
    public var compacted: Request {
        var copy = self
        (copy.bytes, copy.start) = (Array(bytes[start..<start + byteCount]), 0)
        return copy
    }

    public var arguments: [ByteSlice] { ranges.indices.map { self[$0] } }

    /// The argument as a command name or option.
    public func keyword(_ index: Int) -> Keyword {
        let range = ranges[index]
        return Keyword(bytes, start + range.lowerBound..<start + range.upperBound)
    }
}

/// A word of up to twelve letters in any case, packed into a number so that comparing it is cheap.
///
/// Anything else is equal to no literal.
public struct Keyword: Sendable, Hashable, Comparable, ExpressibleByStringLiteral {
    private let code: UInt64

    public init(stringLiteral text: String) {
        self.init(Array(text.utf8), 0..<text.utf8.count)
        precondition(code != 0, "'\(text)' is not a keyword")
    }

    init(_ bytes: [UInt8], _ range: Range<Int>) {
        var code: UInt64 = 0
        var isValid = range.count <= 12
        for position in range where isValid {
            let letter = (bytes[position] | 0x20) &- UInt8(ascii: "a")
            isValid = letter < 26
            code = code << 5 | UInt64(letter &+ 1)
        }
        self.code = isValid ? code : 0
    }

    public static func < (left: Keyword, right: Keyword) -> Bool { left.code < right.code }
}

extension ByteSlice {
    /// The value of a decimal number in canonical form: no spaces, plus sign or leading zeros.
    public var integer: Int64? {
        guard (1...20).contains(count) else { return nil }
        let isNegative = self[0] == UInt8(ascii: "-")
        let first = isNegative ? 1 : 0
        guard first < count, self[first] != UInt8(ascii: "0") || count == 1 else { return nil }
        // The sum is negative, because the lowest number has no positive counterpart.
        var sum: Int64 = 0
        for position in first..<count {
            let digit = self[position] &- UInt8(ascii: "0")
            guard digit < 10, case (let tens, false) = sum.multipliedReportingOverflow(by: 10),
                case (let next, false) = tens.subtractingReportingOverflow(Int64(digit))
            else { return nil }
            sum = next
        }
        return isNegative ? sum : sum == .min ? nil : -sum
    }
}

extension [UInt8] {
    public mutating func append(slice: ByteSlice) {
        slice.withUnsafeBytes { append(contentsOf: $0) }
    }
}

extension UInt8 {
    static var carriageReturn: UInt8 { 13 }
    static var lineFeed: UInt8 { 10 }
}
