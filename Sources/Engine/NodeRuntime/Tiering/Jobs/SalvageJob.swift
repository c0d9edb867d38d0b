internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Replaces a remote segment if it is damaged, while `topic accept-loss` runs.
///
/// Intact blocks are copied, and damaged ones come from the leader's disk. Only records that are in
/// neither place, and within the accepted offsets, become transaction markers.
final class SalvageJob {
    private let scope: LeaderScope
    private let segment: RemoteSegment
    private let previous: RemoteSegment?
    private let accepted: Range<Offset>
    private let writer: SegmentWriter
    private let done: Then<Void>

    /// Salvages the segments that overlap `accepted`, in order.
    static func run(
        _ scope: LeaderScope,
        accepted: Range<Offset>,
        from start: Offset,
        then done: @escaping Then<Void>
    ) {
        guard let remote = scope.partition?.remote else { return done(.failure(.superseded)) }
        let rest = remote.segments(from: start)
        guard let segment = rest.first, segment.baseOffset < accepted.upperBound else {
            return done(.success(()))
        }
        let next: Then<Void> = onSuccess(else: done) { _ in
            run(scope, accepted: accepted, from: segment.endOffset, then: done)
        }
        let job = SalvageJob(scope, segment: rest.startIndex, of: remote, accepted, then: next)
        // Without its mount, every object of a store looks lost.
        scope.verify([], else: done, job.inspect)
    }

    private init(
        _ scope: LeaderScope,
        segment position: Int,
        of remote: RemoteLog,
        _ accepted: Range<Offset>,
        then: @escaping Then<Void>
    ) {
        self.scope = scope
        self.accepted = accepted
        segment = remote.segments[position]
        previous = remote.segments[..<position].last
        writer = SegmentWriter(scope, generation: remote.generation)
        done = then
    }

    private func inspect() {
        load { [self] in
            scope.context.loadIndex(of: segment, in: scope.group, then: $0)
        } then: { [self] (index: RemoteIndex?) in
            guard let index else { return replaceWithoutIndex() }
            findDamage(from: 0, index)
        }
    }

    private func findDamage(from number: Int, _ index: RemoteIndex) {
        guard number < index.blocks.count else { return done(.success(())) }
        loadBlock(number, index) { [self] block in
            guard block == nil else { return findDamage(from: number + 1, index) }
            writer.add(aborted: index.aborted)
            copy(from: 0, index)
        }
    }

    private func copy(from number: Int, _ index: RemoteIndex) {
        guard number < index.blocks.count else { return commit() }
        let next = { self.copy(from: number + 1, index) }
        loadBlock(number, index) { [self] block in
            if let block { return write(block.batches, then: next) }
            let start = index.blocks[..<number].last?.endOffset ?? segment.baseOffset
            fill(start..<index.blocks[number].endOffset, aborted: index.aborted, then: next)
        }
    }

    /// Consumers need the abort markers of earlier segments' transactions, which the previous index lists.
    private func replaceWithoutIndex() {
        let offsets = segment.baseOffset..<segment.endOffset
        guard let previous, scope.partition?.localStartOffset ?? .zero > segment.baseOffset else {
            return fill(offsets, aborted: [], then: commit)
        }
        scope.context.loadIndex(
            of: previous,
            in: scope.group,
            then: onSuccess(else: done) { [self] index in
                let aborted = index.aborted.filter { $0.lastOffset >= offsets.lowerBound }
                writer.add(aborted: aborted)
                fill(offsets, aborted: aborted, then: commit)
            }
        )
    }

    /// Writes what stands in for damaged offsets, ending with a batch at the last one.
    private func fill(
        _ offsets: Range<Offset>,
        aborted: [AbortedTransaction],
        then next: @escaping () -> Void
    ) {
        guard let partition = scope.partition else { return done(.failure(.superseded)) }
        let (start, end) = (offsets.lowerBound, offsets.upperBound)
        guard start < end else {
            guard writer.endOffset < end else { return next() }
            // A compaction has removed the last records from the disk.
            return write(partition.markers(replacing: (end + -1)..<end, timestamp: 0), then: next)
        }
        guard start < partition.localStartOffset else {
            return LocalRecordCopier(scope: scope, writer: writer).copy(
                from: start,
                before: end,
                bytesMax: scope.context.settings.blockBytes,
                then: onSuccess(else: done) { [self] reached in
                    guard let reached, writer.endOffset <= end else {
                        return done(.failure(.superseded))
                    }
                    fill(reached..<end, aborted: aborted, then: next)
                }
            )
        }
        let gone = start..<min(end, partition.localStartOffset)
        let lost = gone.clamped(to: partition.logStartOffset..<Offset(.max))
        // Expired records need no marker, and the log may start within the next batch.
        guard !lost.isEmpty else {
            return gone == offsets
                ? next() : fill(gone.upperBound..<end, aborted: aborted, then: next)
        }
        guard lost.clamped(to: accepted) == lost else {
            let reason = "the damage reaches beyond the accepted offsets"
            return done(
                .failure(
                    .damaged(reason, records: scope.context.records(of: segment, in: scope.group))
                )
            )
        }
        // A later timestamp would end the searches for the times of later records.
        write(partition.markers(replacing: lost, timestamp: 0, aborted: aborted)) { [self] in
            fill(lost.upperBound..<end, aborted: aborted, then: next)
        }
    }

    private func write(_ batches: [StoredBatch], then next: @escaping () -> Void) {
        writer.write({ .success(batches) }, then: onSuccess(else: done) { _ in next() })
    }

    private func commit() {
        writer.finish(
            undatedAt: segment.retentionTimestamp,
            then: onSuccess(else: done) { [self] written in
                guard var new = written else { return done(.failure(.superseded)) }
                new.retentionTimestamp = segment.retentionTimestamp
                scope.verify([new], else: done) { [new] in self.propose(new) }
            }
        )
    }

    private func propose(_ new: RemoteSegment) {
        let context = scope.context
        context.host.syncMetadata { [self] isCurrent in
            guard isCurrent,
                context.shard.metadata?.acceptedLoss(in: scope.group)?.offsets == accepted
            else { return done(.failure(.superseded)) }
            scope.propose(.replace([new], from: previous?.endOffset ?? .zero, compaction: nil)) {
                if case .success = $0 { context.settings.noteRepair() }
                self.done($0)
            }
        }
    }

    private func loadBlock(
        _ number: Int,
        _ index: RemoteIndex,
        then: @escaping (RemoteBlock?) -> Void
    ) {
        load(
            { [self] in
                scope.context.loadBlock(number, of: segment, index, in: scope.group, then: $0)
            },
            then: then
        )
    }

    /// Gives nil for an object that is damaged in every download; one alone may be corrupted in transit.
    private func load<Value>(
        attempts: Int = 3,
        _ download: @escaping (@escaping Then<Value>) -> Void,
        then: @escaping (Value?) -> Void
    ) {
        download { [self] result in
            switch result {
            case .success(let value): then(value)
            case .failure(.damaged) where attempts > 1:
                load(attempts: attempts - 1, download, then: then)
            case .failure(.damaged): then(nil)
            case .failure(let error): done(.failure(error))
            }
        }
    }
}
