public import MartletModel

/// A finished span.
public struct TraceSpan: Sendable, Equatable {
    /// The raw values are those of OTLP's `SpanKind`.
    public enum Kind: UInt8, Sendable {
        /// A stage of a request; its parent is on the same node.
        case `internal` = 1

        /// A request; its parent, if any, is the caller's span.
        case server = 2
        case client = 3
    }

    public var trace: TraceID
    public var state: TraceState
    public var id: SpanID
    public var parent: SpanID?
    public var name: String
    public var kind: Kind

    /// On the node's monotonic clock; the exporter converts them to wall-clock time.
    public var start: Instant
    public var end: Instant
    public var attributes: [SpanAttribute]
    public var isError: Bool

    public init(
        trace: TraceID,
        state: TraceState = .empty,
        id: SpanID,
        parent: SpanID?,
        name: String,
        kind: Kind,
        start: Instant,
        end: Instant,
        attributes: [SpanAttribute] = [],
        isError: Bool = false
    ) {
        self.trace = trace
        self.state = state
        self.id = id
        self.parent = parent
        self.name = name
        self.kind = kind
        self.start = start
        self.end = end
        self.attributes = attributes
        self.isError = isError
    }
}

/// An attribute of a span or a resource; it never holds keys, values or credentials.
public struct SpanAttribute: Sendable, Equatable {
    public enum Value: Sendable, Equatable {
        case text(String)
        case integer(Int64)
    }

    public var key: String
    public var value: Value

    public static func text(_ key: String, _ value: String) -> SpanAttribute {
        SpanAttribute(key: key, value: .text(value))
    }

    public static func integer(_ key: String, _ value: Int64) -> SpanAttribute {
        SpanAttribute(key: key, value: .integer(value))
    }
}
