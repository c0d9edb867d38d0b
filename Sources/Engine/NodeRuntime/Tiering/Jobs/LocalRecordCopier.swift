internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Appends stable records from the leader's own replica to a remote segment.
struct LocalRecordCopier {
    let scope: LeaderScope
    let writer: SegmentWriter

    /// Copies one read's batches from `start` on, and gives the offset after them; nil if there are none.
    ///
    /// `end` must be between two batches.
    func copy(from start: Offset, before end: Offset, bytesMax: Int, then: @escaping Then<Offset?>)
    {
        guard let partition = scope.partition else { return then(.failure(.superseded)) }
        // Aborted transactions come from the state before the read, because a compaction that ends
        // meanwhile forgets them.
        func write(
            upTo next: Offset,
            _ source: @escaping @Sendable () -> Result<[StoredBatch], TieringError>
        ) {
            let next = min(next, end)
            writer.add(aborted: partition.abortedTransactions(in: start..<next))
            writer.write(
                { source().map { $0.filter { $0.baseOffset < end } } },
                then: onSuccess(else: then) { _ in then(.success(next)) }
            )
        }
        do throws(PartitionReadError) {
            let batches = try partition.read(
                from: start,
                bytesMax: bytesMax,
                isolation: .readCommitted
            ).batches
            guard let last = batches.last else { return then(.success(nil)) }
            write(upTo: last.lastOffset.next) {
                batches.allSatisfy(\.hasSoundChecksum)
                    ? .success(batches) : .failure(.damaged("a batch is corrupt in memory"))
            }
        } catch {
            // Otherwise retention has overtaken the copy.
            guard case .notInMemory = error else { return then(.failure(.superseded)) }
            let waiter = scope.context.host.waiter { result in
                guard case .streams(.records(.batches(let bytes, let offsets))) = result else {
                    return then(.failure(.superseded))
                }
                write(upTo: offsets.upperBound) {
                    (try? RemoteBlock(bytes)).map { .success($0.batches) } ?? .failure(.superseded)
                }
            }
            let query = BatchQuery(
                from: start,
                bytesMax: bytesMax,
                before: partition.lastStableOffset
            )
            scope.context.shard.read(.batches(query), of: scope.group, for: waiter)
        }
    }
}
