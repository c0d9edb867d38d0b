internal import MartletController
internal import MartletGroups
internal import MartletModel

/// On the control leader, deletes the objects of partitions that no longer exist, after a grace period.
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
        let rules = DeletionRules(context, for: nil)
        guard schedule.take(at: context.now, under: rules) else { return }
        isRunning = true
        let done: Then<Void> = { [self] result in
            isRunning = false
            guard case .failure(let error) = result else { return }
            context.report(error)
            schedule.requestSoon(after: context.now)
        }
        let found: Then<Set<GroupID>> = onSuccess(else: done) {
            self.sweep($0.sorted()[...], keys, rules, then: done)
        }
        context.identity.verify(
            keys,
            then: onSuccess(else: done) { _ in
                self.findDeleted(
                    in: [keys.partitions, keys.manifests, keys.inventories],
                    then: found
                )
            }
        )
    }

    /// Finds the deleted partitions that have a folder or an object under one of `prefixes`.
    private func findDeleted(
        in prefixes: ArraySlice<String>,
        after: String? = nil,
        marker: String? = nil,
        _ earlier: Set<GroupID> = [],
        then done: @escaping Then<Set<GroupID>>
    ) {
        guard let prefix = prefixes.first else { return done(.success(earlier)) }
        context.list(
            prefix,
            after: after,
            marker: marker,
            then: onSuccess(else: done) { [self] page in
                let folders = page.objects.map {
                    $0.key.dropFirst(prefix.count).prefix { $0 != "/" }
                }
                let groups = folders.compactMap { UInt64($0, radix: 16) }.map { GroupID($0) }
                let all = earlier.union(groups.filter(isDeleted))
                guard page.hasMore, let folder = folders.last, let last = page.objects.last else {
                    return findDeleted(in: prefixes.dropFirst(), all, then: done)
                }
                let next = max(last.key, "\(prefix)\(folder)/~")
                findDeleted(in: prefixes, after: next, marker: page.marker, all, then: done)
            }
        )
    }

    /// One partition's failure does not hold up the others.
    private func sweep(
        _ groups: ArraySlice<GroupID>,
        _ keys: RemoteKeys,
        _ rules: DeletionRules,
        then done: @escaping Then<Void>
    ) {
        guard let group = groups.first else { return done(.success(())) }
        let next: Then<Void> = { [self] result in
            if case .failure(let error) = result {
                context.report(error)
                schedule.requestSoon(after: context.now)
            }
            sweep(groups.dropFirst(), keys, rules, then: done)
        }
        let markerKey = keys.deletionMarker(of: group, in: context.history)
        ManifestSurvey.take(
            of: group,
            context,
            keys,
            then: onSuccess(else: next) { [self] survey in
                let objects = survey.own
                let marker = objects.first { $0.key == markerKey }
                guard rules.allowDeletion(since: marker, now: context.storeTime) else {
                    schedule.wait(under: rules, from: context.now)
                    guard marker == nil else { return next(.success(())) }
                    return context.put(markerKey, RemoteKeys.markerContent, then: next)
                }
                let own = objects.map(\.key).filter {
                    $0 == markerKey || keys.manifestName($0) != nil
                }
                let recorded: Then<Void> = onSuccess(else: next) { _ in
                    self.context.delete(own, of: group, confirming: rules, then: next)
                }
                let swept: Then<SweepJob.Outcome> = onSuccess(else: next) { _ in
                    survey.record([], self.context, then: recorded)
                }
                SweepJob(.deleted(group), context, keys, rules: rules, then: swept).run()
            }
        )
    }

    private func isDeleted(_ group: GroupID) -> Bool {
        guard let image = context.shard.metadata else { return false }
        return image.hasGiven(group) && image.partition(of: group) == nil
    }
}
