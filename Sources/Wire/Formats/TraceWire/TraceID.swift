/// The 16 bytes that identify a trace; a valid ID is not all zeros.
public struct TraceID: Sendable, Hashable, CustomStringConvertible {
    /// The first and the last eight bytes, as big-endian numbers.
    public let high: UInt64
    public let low: UInt64

    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// The 32 lowercase hexadecimal digits that tracing tools show.
    public var description: String { high.paddedHex + low.paddedHex }
}

/// The 8 bytes that identify a span within its trace; a valid ID is not zero.
public struct SpanID: Sendable, Hashable, CustomStringConvertible {
    /// The bytes as a big-endian number.
    public let number: UInt64

    public init(_ number: UInt64) { self.number = number }

    public var description: String { number.paddedHex }
}

extension UInt64 {
    fileprivate var paddedHex: String {
        let digits = String(self, radix: 16)
        return String(repeating: "0", count: 16 - digits.utf8.count) + digits
    }
}
