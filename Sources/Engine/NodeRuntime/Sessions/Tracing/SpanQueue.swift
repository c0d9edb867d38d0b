public import MartletFormats
internal import Synchronization

/// The finished spans of all shards that wait for the exporter; any thread may use it.
///
/// Adding never waits: when the queue is full, the span is dropped and counted.
public final class SpanQueue: Sendable {
    /// What has become of the spans since the node started.
    public struct Counts: Sendable, Equatable {
        public var queued = 0
        public var exported: UInt64 = 0

        /// Dropped because the queue was full.
        public var overflowed: UInt64 = 0

        /// Dropped because the collector was unreachable or did not accept them.
        public var failed: UInt64 = 0
    }

    public let batchSize: Int
    private let capacity: Int
    private let onBatch: @Sendable () -> Void
    private let state = Mutex<(spans: [TraceSpan], counts: Counts)>(([], Counts()))

    /// `onBatch` is called on the adding thread when the queue reaches `batchSize` spans.
    public init(capacity: Int, batchSize: Int, onBatch: @escaping @Sendable () -> Void) {
        precondition(0 < batchSize && batchSize <= capacity, "a batch must fit in the queue")
        self.capacity = capacity
        self.batchSize = batchSize
        self.onBatch = onBatch
    }

    public var counts: Counts {
        state.withLock { state in
            var counts = state.counts
            counts.queued = state.spans.count
            return counts
        }
    }

    public func add(_ span: TraceSpan) {
        let completesBatch = state.withLock { state in
            guard state.spans.count < capacity else {
                state.counts.overflowed += 1
                return false
            }
            state.spans.append(span)
            return state.spans.count == batchSize
        }
        if completesBatch { onBatch() }
    }

    /// Removes all spans, oldest first, in constant time, so that no shard waits for the lock.
    public func takeAll() -> [TraceSpan] {
        state.withLock { state in
            defer { state.spans = [] }
            return state.spans
        }
    }

    /// Counts the outcome of spans that were taken.
    public func count(exported: Int, failed: Int) {
        state.withLock { state in
            state.counts.exported += UInt64(exported)
            state.counts.failed += UInt64(failed)
        }
    }
}
