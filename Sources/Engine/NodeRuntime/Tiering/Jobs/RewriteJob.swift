internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Compacts, merges or encrypts consecutive remote segments, and replaces them with one command.
///
/// A compaction reads the new segments to learn their keys, and then all of them to filter them.
final class RewriteJob {
    private let scope: LeaderScope
    private let generation: UInt64
    private let policy: TieringPolicy
    private let compactor: RemoteCompactor?
    private let done: Then<Void>

    /// The end of the segment before the replaced ones.
    private let start: Offset
    private var old: ArraySlice<RemoteSegment>
    private var new: [RemoteSegment] = []
    private var writer: SegmentWriter

    /// The retention timestamps of the first and the latest segment that `writer` has taken.
    private var span: (first: Int64, latest: Int64)?

    /// `segments` is a slice of the partition's list; they are only merged unless `compacts`.
    init(
        _ scope: LeaderScope,
        _ segments: ArraySlice<RemoteSegment>,
        of partition: Partition,
        policy: TieringPolicy,
        compacts: Bool,
        then: @escaping Then<Void>
    ) {
        let remote = partition.remote
        self.scope = scope
        self.policy = policy
        generation = remote.generation
        old = segments
        start = segments.startIndex > 0 ? remote.segments[segments.startIndex - 1].endOffset : .zero
        writer = SegmentWriter(scope, generation: generation)
        done = then
        guard compacts, let rules = policy.compaction, let end = segments.last?.endOffset else {
            compactor = nil
            return
        }
        let target = partition.remoteCompaction(
            before: end,
            tombstonesFor: rules.tombstoneMilliseconds
        )
        compactor = RemoteCompactor(
            target,
            after: remote.compactedEnd,
            keysMax: scope.context.settings.compactedKeysMax,
            in: scope.context.shard.pools.requests
        )
    }

    func run() {
        guard let compactor else { return copy(old) }
        learn(old.drop { $0.endOffset <= compactor.dirtyStart }, with: compactor)
    }

    private func learn(_ segments: ArraySlice<RemoteSegment>, with compactor: RemoteCompactor) {
        let end = compactor.compaction.end
        guard let segment = segments.first, segment.baseOffset < end else {
            old = old.covering(end: end) ?? old
            return copy(old)
        }
        forEachBlock(of: segment) { [self] block, index, next in
            scope.context.offload({ compactor.learn(block, index) }, then: { _ in next() })
        } then: { [self] _ in
            learn(segments.dropFirst(), with: compactor)
        }
    }

    private func copy(_ segments: ArraySlice<RemoteSegment>) {
        guard let segment = segments.first, let end = old.last?.endOffset else {
            return finishSegment { self.commit() }
        }
        guard !endsBefore(segment) else { return finishSegment { self.copy(segments) } }
        let time = segment.retentionTimestamp
        span = (span?.first ?? time, max(span?.latest ?? time, time))
        forEachBlock(of: segment) { [self, compactor] block, index, next in
            writer.write(
                { compactor?.filter(block, index, end: end) ?? .success(block.batches) },
                then: onSuccess(else: done) { _ in next() }
            )
        } then: { [self] index in
            // Readers must not hear of a transaction whose marker a later compaction can remove.
            let compactedEnd = compactor?.compaction.end ?? .zero
            writer.add(aborted: index.aborted.filter { $0.lastOffset >= compactedEnd })
            copy(segments.dropFirst())
        }
    }

    /// Whether a compaction starts a new segment for `next`, to keep the units of retention small.
    private func endsBefore(_ next: RemoteSegment) -> Bool {
        guard compactor != nil, let span else { return false }
        let sizes = scope.context.settings.segmentBytes
        let limit = min(max(policy.roll.bytes, sizes.lowerBound), sizes.upperBound)
        return writer.byteCount + next.byteCount > limit
            || policy.roll.isExceeded(from: span.first, to: next.retentionTimestamp)
    }

    private func finishSegment(then next: @escaping () -> Void) {
        writer.finish(
            undatedAt: span?.latest ?? -1,
            then: onSuccess(else: done) { [self] segment in
                if let segment { new.append(segment) }
                writer = SegmentWriter(scope, generation: generation)
                span = nil
                next()
            }
        )
    }

    private func commit() {
        precondition(
            new.last?.endOffset == old.last?.endOffset,
            "a rewrite must end where the replaced segments do"
        )
        let command = RemoteLogCommand.replace(new, from: start, compaction: compactor?.compaction)
        scope.verify(new[...], else: done) { [self] in
            scope.propose(command, confirming: policy, then: done)
        }
    }

    /// Downloads a segment block by block; `body` calls its last argument to get the next one.
    private func forEachBlock(
        of segment: RemoteSegment,
        _ body: @escaping (RemoteBlock, RemoteIndex, @escaping () -> Void) -> Void,
        then: @escaping (RemoteIndex) -> Void
    ) {
        func visit(_ number: Int, _ index: RemoteIndex) {
            guard scope.partition != nil else { return done(.failure(.superseded)) }
            guard number < index.blocks.count else { return then(index) }
            scope.retrying { [scope] in
                scope.context.loadBlock(number, of: segment, index, in: scope.group, then: $0)
            } then: { [self] in
                switch $0 {
                case .success(let block): body(block, index) { visit(number + 1, index) }
                case .failure(let error): fail(error, reading: segment)
                }
            }
        }
        scope.retrying { [scope] in
            scope.context.loadIndex(of: segment, in: scope.group, then: $0)
        } then: { [self] in
            switch $0 {
            case .success(let index): visit(0, index)
            case .failure(let error): fail(error, reading: segment)
            }
        }
    }

    /// A segment that is no longer listed may have been deleted by a new leader.
    private func fail(_ error: TieringError, reading segment: RemoteSegment) {
        let isListed = scope.partition?.remote.segments.contains(segment) ?? false
        done(.failure(isListed ? error : .superseded))
    }
}
