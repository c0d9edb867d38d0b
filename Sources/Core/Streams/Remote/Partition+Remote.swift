public import MartletModel

extension Partition {
    /// The first offset that replicas store; earlier records are only in the object store.
    public var localStartOffset: Offset { max(logStartOffset, remote.localStart) }

    /// The first offset that has not been uploaded.
    public var uploadStartOffset: Offset { remote.endOffset ?? logStartOffset }

    /// The leader epoch in which `offset` was written, if it is still known.
    public func epoch(at offset: Offset) -> LeaderEpoch {
        epochs.starts.last { $0.offset <= offset }?.epoch ?? .none
    }

    /// How far a compaction of the remote segments before `end` may go now.
    ///
    /// It removes only tombstones that an earlier compaction kept at least `milliseconds` ago.
    public func remoteCompaction(
        before end: Offset,
        tombstonesFor milliseconds: Int64
    ) -> Compaction {
        let history = remote.compactions
        let expired = history.marks.last { time.number - $0.time.number >= milliseconds }
        return Compaction(end: end, tombstonesEnd: expired?.end ?? history.compaction.tombstonesEnd)
    }

    /// Whether the compacted remote segments may have tombstones, all of which have expired.
    public func hasExpiredRemoteTombstones(after milliseconds: Int64) -> Bool {
        remote.compactions.hasOnlyExpiredMarks(at: time, after: milliseconds)
    }

    /// Applies a command, unless the state from which the leader derived it has changed.
    public mutating func apply(
        _ command: RemoteLogCommand,
        at time: GroupTime
    ) -> Result<PartitionResponse, PartitionRefusal> {
        advance(to: time)
        let isApplied =
            switch command {
            case .fence(let generation): fenceUploads(through: generation)
            case .append(let segment, let from, let tombstonesEnd):
                appendRemote(segment, from: from, tombstonesEnd: tombstonesEnd)
            case .replace(let segments, let from, let compaction):
                replaceRemote(with: segments, from: from, compaction: compaction)
            case .trimLocal(let offset): trimLocal(before: offset)
            case .discard(let generation): discardRemote(in: generation)
            }
        return isApplied ? .success(.configured) : .failure(.remoteLogChanged)
    }

    private mutating func fenceUploads(through generation: UInt64) -> Bool {
        // The margin leaves room for every later increment.
        guard generation < .max / 2 else { return false }
        remote.generation = max(remote.generation, generation + 1)
        return true
    }

    private mutating func appendRemote(
        _ segment: RemoteSegment,
        from: Offset,
        tombstonesEnd: Offset
    ) -> Bool {
        let continuesLog =
            remote.endOffset.map { from == $0 && segment.baseOffset >= $0 }
            ?? (from <= logStartOffset)
        guard segment.id.generation == remote.generation, continuesLog,
            segment.endOffset > logStartOffset, segment.endOffset <= lastStableOffset,
            remote.segments.count < RemoteLog.segmentsMax,
            // Otherwise the upload may hold a value whose tombstone the replicas are removing.
            tombstonesEnd == compaction.tombstonesEnd
        else { return false }
        remote.segments.append(segment)
        remote.generation += 1
        return true
    }

    private mutating func replaceRemote(
        with segments: [RemoteSegment],
        from: Offset,
        compaction: Compaction?
    ) -> Bool {
        guard let first = segments.first, let end = segments.last?.endOffset else { return false }
        let kept = remote.segments(from: from).startIndex
        let old = remote.segments[kept...].prefix { $0.endOffset <= end }
        guard old.last?.endOffset == end,
            kept == 0 || remote.segments[kept - 1].endOffset <= first.baseOffset,
            remote.segments.count - old.count + segments.count <= RemoteLog.segmentsMax,
            segments.allSatisfy({ $0.id.generation == remote.generation }),
            zip(segments, segments.dropFirst()).allSatisfy({ $0.endOffset <= $1.baseOffset })
        else { return false }
        if let compaction {
            // A tombstone may go only together with every older value, in both tiers.
            guard kept == 0, compaction.end <= end, end <= remote.localStart,
                compaction.tombstonesEnd <= remote.compactedEnd
            else { return false }
            noteRemoteCompaction(compaction)
        }
        let uploadedEnd = remote.endOffset
        remote.segments.replaceSubrange(old.indices, with: segments)
        precondition(
            remote.endOffset == uploadedEnd,
            "a replacement must not move the uploaded end"
        )
        remote.forget(before: logStartOffset)
        remote.generation += 1
        return true
    }

    private mutating func noteRemoteCompaction(_ done: Compaction) {
        let passed = remote.compactions.marks.prefix { $0.end <= done.tombstonesEnd }
        if let last = passed.last {
            remote.compactions.compaction.tombstonesEnd = last.end
            remote.compactions.marks.removeFirst(passed.count)
        }
        remote.compactions.advance(to: done.end, at: time, tombstonesFor: .max)
    }

    private mutating func trimLocal(before offset: Offset) -> Bool {
        guard remote.segments.contains(where: { $0.endOffset == offset }) else { return false }
        guard offset > remote.localStart else { return true }
        remote.localStart = offset
        // The segments' indexes list their aborted transactions.
        log.cut(before: offset)
        aborted.remove(before: offset)
        return true
    }

    private mutating func discardRemote(in generation: UInt64) -> Bool {
        guard generation == remote.generation else { return false }
        _ = deleteRecords(before: localStartOffset, at: time)
        remote.segments = []
        remote.generation += 1
        return true
    }
}
