internal import MartletBytes
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Copies the next segment's worth of a partition's stable records to the store, and commits it.
final class UploadJob {
    private let scope: LeaderScope
    private let writer: SegmentWriter
    private let start: Offset
    private let tombstonesEnd: Offset
    private let segmentBytes: Int
    private let done: Then<Void>
    private var cursor: Offset

    /// The local segments must have had all of the partition's tombstone removals.
    init(
        _ scope: LeaderScope,
        of partition: Partition,
        segmentBytes: Int,
        then: @escaping Then<Void>
    ) {
        self.scope = scope
        writer = SegmentWriter(scope, generation: partition.remote.generation)
        start = partition.uploadStartOffset
        cursor = start
        tombstonesEnd = partition.compaction.tombstonesEnd
        self.segmentBytes = segmentBytes
        done = then
    }

    func run() {
        guard let partition = scope.partition else { return done(.failure(.superseded)) }
        let room = min(segmentBytes - writer.byteCount, scope.context.settings.blockBytes)
        guard room > 0, cursor < partition.lastStableOffset else { return commit() }
        do throws(PartitionReadError) {
            let read = try partition.read(from: cursor, bytesMax: room, isolation: .readCommitted)
            guard let last = read.batches.last else { return commit() }
            let batches = read.batches
            write(upTo: last.lastOffset.next, of: partition) {
                batches.allSatisfy(\.hasSoundChecksum)
                    ? .success(batches) : .failure(.damaged("a batch is corrupt in memory"))
            }
        } catch {
            // Otherwise retention has overtaken the upload.
            guard case .notInMemory = error else { return done(.failure(.superseded)) }
            readSegments(of: partition, bytesMax: room)
        }
    }

    /// Aborted transactions come from the state before the read, because a compaction that ends
    /// meanwhile forgets them.
    private func readSegments(of partition: Partition, bytesMax: Int) {
        let waiter = scope.context.host.waiter { [self] result in
            guard case .streams(.records(.batches(let found, let offsets))) = result else {
                return done(.failure(.superseded))
            }
            let bytes = found.bytes
            write(upTo: offsets.upperBound, of: partition) {
                (try? RemoteBlock(bytes)).map { .success($0.batches) } ?? .failure(.superseded)
            }
        }
        let end = partition.lastStableOffset
        scope.context.shard.read(
            .batches(from: cursor, bytesMax: bytesMax, before: end),
            of: scope.group,
            for: waiter
        )
    }

    private func write(
        upTo end: Offset,
        of partition: Partition,
        _ source: @escaping @Sendable () -> Result<[StoredBatch], TieringError>
    ) {
        writer.add(aborted: partition.abortedTransactions(in: cursor..<end))
        cursor = end
        writer.write(source, then: onSuccess(else: done) { _ in self.run() })
    }

    private func commit() {
        writer.finish(
            undatedAt: scope.context.wallTime,
            then: onSuccess(else: done) { [self] segment in
                guard let segment else { return done(.failure(.superseded)) }
                scope.verify([], else: done) { [self] in
                    scope.propose(
                        .append(segment, from: start, tombstonesEnd: tombstonesEnd),
                        then: done
                    )
                }
            }
        )
    }
}
