public import MartletModel

extension Partition {
    public var hasShareGroups: Bool { !shares.isEmpty }

    /// The stored IDs of the share groups with progress in the partition, sorted.
    public var shareGroupIDs: [ByteSlice] { shares.keys.sorted() }

    /// A group's progress as of its last command, or nil if it has none.
    public func share(of group: ByteSlice) -> SharePartition? { shares[group] }

    /// A group's progress as a command at `time` would find it, or nil if it has none.
    public func share(
        of group: ByteSlice,
        at time: GroupTime,
        epoch: LeaderEpoch
    ) -> SharePartition? {
        guard var share = shares[group] else { return nil }
        share.advance(to: max(self.time, time), epoch: epoch, logStart: logStartOffset)
        return share
    }

    /// Applies a share command under its entry's term and time.
    public mutating func apply(
        sharing command: ShareCommand,
        epoch: LeaderEpoch,
        at time: GroupTime
    ) -> Result<ShareOutcome, ShareRefusal> {
        advance(to: time)
        guard command.epoch == epoch else { return .failure(.leaderChanged) }
        guard var share = shares[command.group] else { return start(command) }
        if case .delete(let stamp) = command.action {
            guard stamp >= share.stamp else { return .failure(.outdated) }
            shares[command.group] = nil
            shareRecordCount -= share.unfinishedCount
            return .success(ShareOutcome())
        }
        shareRecordCount -= share.unfinishedCount
        defer { shareRecordCount += share.unfinishedCount }
        var outcome = ShareOutcome()
        outcome.deletedCount = share.undeliveredCount(before: logStartOffset)
        outcome.expiredCount = share.advance(to: self.time, epoch: epoch, logStart: logStartOffset)
        defer { shares[command.group] = share }
        do throws(ShareRefusal) {
            outcome.acquired = try share.apply(command.action, at: self.time, logEnd: highWatermark)
            return .success(outcome)
        } catch {
            return .failure(error)
        }
    }

    /// Applies a command of a group that has no progress in the partition.
    private mutating func start(_ command: ShareCommand) -> Result<ShareOutcome, ShareRefusal> {
        switch command.action {
        case .initialize(let offset, let stamp), .reset(let offset, let stamp):
            guard offset <= highWatermark else { return .failure(.offsetOutOfRange) }
            guard shares.count < ShareLimits.groupsPerPartitionMax else {
                return .failure(.tooManyGroups)
            }
            shares[command.group.compacted] = SharePartition(
                endOffset: offset,
                stamp: stamp,
                epoch: command.epoch
            )
        case .acknowledge: return .failure(.notAcquired)
        case .acquire, .releaseAll, .archive, .expire, .delete: break
        }
        return .success(ShareOutcome())
    }
}
