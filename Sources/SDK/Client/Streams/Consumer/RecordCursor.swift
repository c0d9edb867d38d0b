internal import CoreMetrics
internal import MartletClientCore
internal import Synchronization

/// One iteration over a consumer's records.
///
/// Within a decoded fetch, advancing takes no lock and does not suspend.
final class RecordCursor {
    /// Enough records to amortize the lock, and few enough to stay in the processor's cache.
    private static let decodedRecords = 1_000

    private let context: ConsumerContext
    private let id: Int
    private var index = 0
    private(set) var fetch: DecodedFetch?

    /// The consumer's identity when `fetch` was delivered.
    private(set) var groupMetadata: GroupMetadata?

    init(_ context: ConsumerContext) {
        self.context = context
        id = context.state.update { $0.beginIteration() }
    }

    deinit {
        let id = id
        context.metrics.records.increment(by: index)
        context.state.update { $0.endIteration(id) }
    }

    /// Marks the previous records as processed, and returns the indices of the next ones in `fetch`.
    ///
    /// Returns nil if `refill` must be called first.
    func take(atMost limit: Int) throws -> Range<Int>? {
        // Cancellation may have cut the processing of the previous records short.
        try Task.checkCancellation()
        guard let fetch else { return nil }
        fetch.processedCount.store(index, ordering: .releasing)
        let count = min(limit, fetch.records.count - index)
        guard count > 0, !fetch.isInterrupted.load(ordering: .relaxed) else { return nil }
        index += count
        fetch.returnedCount.store(index, ordering: .relaxed)
        return index - count..<index
    }

    /// Waits for more records; false at the end of the sequence.
    func refill(forBatchesOf limit: Int) async throws -> Bool {
        context.metrics.records.increment(by: index)
        (fetch, index) = (nil, 0)
        let (id, count) = (id, max(limit, Self.decodedRecords))
        while true {
            switch try context.state.update({ try $0.poll(id, recordCount: count) }) {
            case .end: return false
            case .wait: try await context.state.wait { $0.canPoll(id) }
            case .records(let fetches, let version):
                let decoded = try decode(fetches, recordCount: count)
                let membership = context.state.update {
                    $0.deliver(decoded, to: id, version: version) ? $0.membership : nil
                }
                guard let membership else { continue }
                fetch = decoded
                groupMetadata = context.configuration.groupID.map {
                    GroupMetadata(
                        groupID: $0,
                        generationID: membership.generation ?? -1,
                        memberID: membership.memberID,
                        instanceID: context.configuration.instanceID
                    )
                }
                return true
            }
        }
    }

    private func decode(_ fetches: [CompletedFetch], recordCount: Int) throws -> DecodedFetch {
        do throws(KafkaClientError) {
            return try DecodedFetch(fetches, recordCount: recordCount)
        } catch {
            throw MartletError(kafka: error)
        }
    }
}
