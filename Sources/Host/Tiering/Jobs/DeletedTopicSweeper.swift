internal import MartletController
internal import MartletGroups
internal import MartletModel

/// On the control leader, deletes the objects of partitions that no longer exist.
///
/// Group IDs are never reused, so even stale metadata cannot condemn a live partition.
final class DeletedTopicSweeper {
    private unowned let context: TieringContext
    private var schedule: SweepSchedule
    private var isRunning = false

    /// The term and the number of deleted groups for which the schedule was last reset.
    private var seen: (term: Term, deletedCount: Int)?

    init(_ context: TieringContext) {
        self.context = context
        schedule = SweepSchedule(context.settings.sweepNanoseconds)
    }

    func tick(_ keys: RemoteKeys) {
        guard !isRunning, let term = context.shard.servingTerm(.control),
            let image = context.shard.metadata
        else { return }
        let live = image.partitionCount + image.keyspaces.count + image.coordinators.count
        let deletedCount = Int(image.lastGroup.number) - live
        if seen?.term != term || seen?.deletedCount != deletedCount {
            seen = (term, deletedCount)
            schedule.requestNow()
        }
        guard schedule.take(at: context.now) else { return }
        isRunning = true
        sweep(keys, after: nil) { [self] result in
            isRunning = false
            guard case .failure(let error) = result else { return }
            context.report(error)
            schedule.requestSoon(after: context.now)
        }
    }

    private func sweep(_ keys: RemoteKeys, after: String?, then done: @escaping Then<Void>) {
        context.list(
            keys.partitions,
            after: after,
            then: onSuccess(else: done) { [self] page in
                let listed = page.objects.map(\.key)
                let garbage = listed.filter { keys.parse($0).map { isDeleted($0.group) } ?? false }
                var next = page.hasMore ? listed.last : nil
                // The rest of a live partition's objects is left to its leader.
                if let group = next.flatMap({ keys.parse($0)?.group }), !isDeleted(group) {
                    next = keys.prefix(of: group) + "~"
                }
                context.delete(
                    garbage,
                    then: onSuccess(else: done) { [self, next] _ in
                        guard let next else { return done(.success(())) }
                        sweep(keys, after: next, then: done)
                    }
                )
            }
        )
    }

    private func isDeleted(_ group: GroupID) -> Bool {
        guard let image = context.shard.metadata else { return false }
        return image.hasGiven(group) && image.partition(of: group) == nil
    }
}
