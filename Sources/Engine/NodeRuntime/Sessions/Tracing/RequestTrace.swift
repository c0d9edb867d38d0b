public import MartletFormats
public import MartletModel
internal import Synchronization

/// A request's place in a trace, which travels with the request between shards.
public struct RequestTrace: Sendable {
    /// The caller's trace, even if it is not sampled, or the trace that a sampled request starts.
    public let id: TraceID?

    /// Nil unless the request is sampled.
    public let span: ServerSpan?

    public static let none = RequestTrace(id: nil, span: nil)
}

extension RequestTrace {
    public init(_ span: ServerSpan) { self.init(id: span.trace, span: span) }
}

/// The open span of a sampled request; any shard may add children to it.
public final class ServerSpan: Sendable {
    /// The most operations of one request that get spans, such as the partitions of a Produce request.
    private static let operationsMax = 16

    public let trace: TraceID
    public let state: TraceState
    public let start: Instant
    let id: SpanID
    let parent: SpanID?
    private let operationCount = Atomic(0)
    private let isEnded = Atomic(false)

    init(trace: TraceID, state: TraceState, id: SpanID, parent: SpanID?, start: Instant) {
        self.trace = trace
        self.state = state
        self.id = id
        self.parent = parent
        self.start = start
    }

    /// Whether one more operation may record its stages.
    public func admitsOperation() -> Bool {
        operationCount.wrappingAdd(1, ordering: .relaxed).oldValue < Self.operationsMax
    }

    /// True for the first caller only.
    func end() -> Bool { !isEnded.exchange(true, ordering: .relaxed) }
}
