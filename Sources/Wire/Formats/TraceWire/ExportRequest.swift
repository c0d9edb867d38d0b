internal import FoundationEssentials
public import MartletModel

/// OTLP's `ExportTraceServiceRequest` with the spans of one resource and one instrumentation scope.
public struct ExportRequest: Sendable {
    private let resource: [SpanAttribute]
    private let scopeName: String
    private let scopeVersion: String
    private let spans: [TraceSpan]
    private let clockOffset: Int64

    private static let statusCodeError: UInt8 = 2

    /// `clockOffset` is the Unix time, in nanoseconds, at which the spans' clock was zero.
    public init(
        resource: [SpanAttribute],
        scope: (name: String, version: String),
        spans: [TraceSpan],
        clockOffset: Int64
    ) {
        self.resource = resource
        (scopeName, scopeVersion) = scope
        self.spans = spans
        self.clockOffset = clockOffset
    }

    private func unixNanoseconds(_ instant: Instant) -> UInt64 {
        instant.number &+ UInt64(bitPattern: clockOffset)
    }
}

// The field numbers are those of trace.proto, common.proto and resource.proto in opentelemetry-proto.
extension ExportRequest {
    /// The body for the protocol `http/protobuf`.
    public var protobuf: ByteSlice {
        var writer = ByteWriter(capacity: 256 * (spans.count + 1))
        writer.message(1) { resourceSpans in
            resourceSpans.message(1) { for attribute in resource { $0.attribute(1, attribute) } }
            resourceSpans.message(2) { scopeSpans in
                scopeSpans.message(1) { scope in
                    scope.string(1, scopeName)
                    scope.string(2, scopeVersion)
                }
                for span in spans { scopeSpans.message(2) { write(span, to: &$0) } }
            }
        }
        return writer.slice
    }

    private func write(_ span: TraceSpan, to writer: inout ByteWriter) {
        writer.header(1, byteCount: 16)
        writer.integer(span.trace.high.byteSwapped)
        writer.integer(span.trace.low.byteSwapped)
        writer.header(2, byteCount: 8)
        writer.integer(span.id.number.byteSwapped)
        if !span.state.text.isEmpty { writer.string(3, span.state.text) }
        if let parent = span.parent {
            writer.header(4, byteCount: 8)
            writer.integer(parent.number.byteSwapped)
        }
        writer.string(5, span.name)
        writer.number(6, UInt64(span.kind.rawValue))
        writer.fixed(7, unixNanoseconds(span.start))
        writer.fixed(8, unixNanoseconds(span.end))
        for attribute in span.attributes { writer.attribute(9, attribute) }
        if span.isError { writer.message(15) { $0.number(3, UInt64(Self.statusCodeError)) } }
        writer.fixed(16, span.flags)
    }
}

extension TraceSpan {
    /// OTLP's `SpanFlags`: sampled, and whether the parent is remote.
    fileprivate var flags: UInt32 { kind == .server && parent != nil ? 0x301 : 0x101 }
}

extension ByteWriter {
    fileprivate mutating func header(_ field: UInt64, byteCount: Int) {
        varints(field << 3 | 2, UInt64(byteCount))
    }

    fileprivate mutating func number(_ field: UInt64, _ value: UInt64) {
        varints(field << 3, value)
    }

    fileprivate mutating func fixed<Number: FixedWidthInteger>(_ field: UInt64, _ value: Number) {
        varint(field << 3 | (Number.bitWidth == 64 ? 1 : 5))
        integer(value)
    }

    fileprivate mutating func string(_ field: UInt64, _ text: String) {
        header(field, byteCount: text.utf8.count)
        var text = text
        text.withUTF8 { raw(UnsafeRawBufferPointer($0)) }
    }

    /// Writes the length as a varint of five bytes, so that it can be filled in afterwards.
    fileprivate mutating func message(_ field: UInt64, _ body: (inout ByteWriter) -> Void) {
        varint(field << 3 | 2)
        integer(UInt32(0))
        byte(0)
        let start = count
        body(&self)
        let length = UInt32(count - start)
        let groups = (0..<4).reduce(UInt32(0)) { $0 | (length >> (7 * $1) & 0x7f) << (8 * $1) }
        patch(groups | 0x8080_8080, at: start - 5)
        patch(UInt8(length >> 28), at: start - 1)
    }

    fileprivate mutating func attribute(_ field: UInt64, _ attribute: SpanAttribute) {
        let valueBytes =
            switch attribute.value {
            case .text(let text): Self.fieldLength(text.utf8.count)
            case .integer(let value): 1 + Self.varintLength(UInt64(bitPattern: value))
            }
        let keyBytes = attribute.key.utf8.count
        header(field, byteCount: Self.fieldLength(keyBytes) + Self.fieldLength(valueBytes))
        string(1, attribute.key)
        header(2, byteCount: valueBytes)
        switch attribute.value {
        case .text(let text): string(1, text)
        case .integer(let value): number(3, UInt64(bitPattern: value))
        }
    }

    /// The size of a length-delimited field whose number is below 16.
    private static func fieldLength(_ byteCount: Int) -> Int {
        1 + varintLength(UInt64(byteCount)) + byteCount
    }
}

extension ExportRequest {
    /// The body for the protocol `http/json`, which has hexadecimal IDs and numeric enumerations.
    public var json: ByteSlice {
        let scopeSpans = JSONScopeSpans(
            scope: ["name": scopeName, "version": scopeVersion],
            spans: spans.map { span in
                JSONSpan(
                    traceId: span.trace.description,
                    spanId: span.id.description,
                    traceState: span.state.text,
                    parentSpanId: span.parent?.description,
                    flags: span.flags,
                    name: span.name,
                    kind: span.kind.rawValue,
                    startTimeUnixNano: String(unixNanoseconds(span.start)),
                    endTimeUnixNano: String(unixNanoseconds(span.end)),
                    attributes: span.attributes.map(JSONAttribute.init),
                    status: span.isError ? ["code": Self.statusCodeError] : nil
                )
            }
        )
        let resourceSpans = JSONResourceSpans(
            resource: ["attributes": resource.map(JSONAttribute.init)],
            scopeSpans: [scopeSpans]
        )
        guard let data = try? JSONEncoder().encode(["resourceSpans": [resourceSpans]]) else {
            preconditionFailure("strings and integers can always be encoded")
        }
        return ByteSlice(Array(data))
    }
}

private struct JSONResourceSpans: Encodable {
    let resource: [String: [JSONAttribute]]
    let scopeSpans: [JSONScopeSpans]
}

private struct JSONScopeSpans: Encodable {
    let scope: [String: String]
    let spans: [JSONSpan]
}

private struct JSONSpan: Encodable {
    let traceId: String
    let spanId: String
    let traceState: String
    let parentSpanId: String?
    let flags: UInt32
    let name: String
    let kind: UInt8
    let startTimeUnixNano: String
    let endTimeUnixNano: String
    let attributes: [JSONAttribute]
    let status: [String: UInt8]?
}

private struct JSONAttribute: Encodable {
    let key: String
    let value: [String: String]

    init(_ attribute: SpanAttribute) {
        key = attribute.key
        value =
            switch attribute.value {
            case .text(let text): ["stringValue": text]
            case .integer(let number): ["intValue": String(number)]
            }
    }
}
