public import MartletModel

/// The value of a `traceparent` header (W3C Trace Context, section 3.2).
public struct TraceParent: Sendable, Equatable {
    public let trace: TraceID

    /// The caller's span.
    public let span: SpanID
    public let isSampled: Bool

    /// The length of version 00: `00-`, 32 digits, `-`, 16 digits, `-` and 2 digits.
    private static let byteCount = 55

    public init(trace: TraceID, span: SpanID, isSampled: Bool) {
        self.trace = trace
        self.span = span
        self.isSampled = isSampled
    }

    /// Returns nil if the header is malformed, in which case the request starts a new trace.
    ///
    /// A later version may append fields, which are ignored.
    public init?(parsing header: ByteSlice) {
        guard header.count >= Self.byteCount, let parsed = header.withSpan({ Self.parse($0) })
        else { return nil }
        self = parsed
    }

    /// The header in version 00.
    public var encoded: ByteSlice { ByteSlice("00-\(trace)-\(span)-\(isSampled ? "01" : "00")") }

    private static func parse(_ text: Span<UInt8>) -> TraceParent? {
        let dash = UInt8(ascii: "-")
        guard text[2] == dash, text[35] == dash, text[52] == dash,
            let version = number(in: text, 0..<2), version != 0xff,
            text.count == byteCount || version > 0 && text[byteCount] == dash,
            let high = number(in: text, 3..<19), let low = number(in: text, 19..<35),
            high | low != 0, let span = number(in: text, 36..<52), span != 0,
            let flags = number(in: text, 53..<55)
        else { return nil }
        return TraceParent(
            trace: TraceID(high: high, low: low),
            span: SpanID(span),
            isSampled: flags & 1 == 1
        )
    }

    /// Reads at most 16 hexadecimal digits, which must be lowercase.
    private static func number(in text: Span<UInt8>, _ range: Range<Int>) -> UInt64? {
        var number: UInt64 = 0
        for position in range {
            let (digit, letter) = (text[position] &- 0x30, text[position] &- 0x61)
            guard digit < 10 || letter < 6 else { return nil }
            number = number << 4 | UInt64(digit < 10 ? digit : letter + 10)
        }
        return number
    }
}
