internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Holds responses on the home shard until new groups have elected their first leaders.
///
/// Kafka's controller appoints a partition's leader when it creates the partition, so clients do not expect a
/// new one to have none.
final class FirstElections: RequestHandler {
    unowned let context: HandlerContext
    private let waiting = DeferredRequests()

    /// Until when listings wait for each group, so that one that never elects a leader delays them only once.
    private var deadlines: [GroupID: Instant] = [:]

    /// The size of `deadlines` at which the groups that need no entry any more are removed.
    private var sweepCount = 0

    init(context: HandlerContext) { self.context = context }

    /// Sends the responses that are ready; call it after each turn and tick.
    func poll() { waiting.runReady(at: now) }

    /// Calls `body` once each group has had a leader or lacks a live majority, and at the latest by `deadline`.
    func wait(
        for groups: [ReplicatedGroup],
        until deadline: Instant,
        _ call: Call,
        then body: @escaping () -> Void
    ) {
        shard.requestLeaders(of: groups.map(\.group))
        var rest = groups
        let isReady = { [unowned self] in
            while let group = rest.last, !isElecting(group) { rest.removeLast() }
            return rest.isEmpty || context.isShuttingDown
        }
        waiting.run(when: isReady, by: deadline, for: call.scope.holder, body)
    }

    /// Calls `body` once the groups can be listed, which is usually at once.
    func beforeListing(
        _ groups: some Sequence<ReplicatedGroup>,
        _ call: Call,
        then body: @escaping () -> Void
    ) {
        var (electing, latest) = ([ReplicatedGroup](), now)
        for group in groups where isElecting(group) {
            let deadline = deadlines[group.group] ?? now + Limits.firstElectionNanoseconds
            deadlines[group.group] = deadline
            guard deadline > now else { continue }
            electing.append(group)
            latest = max(latest, deadline)
        }
        if deadlines.count > sweepCount {
            deadlines = deadlines.filter { isNew($0.key) }
            sweepCount = 2 * deadlines.count
        }
        wait(for: electing, until: latest, call, then: body)
    }

    /// Whether the group has yet to elect its first leader, and can.
    func isElecting(_ group: ReplicatedGroup) -> Bool {
        isNew(group.group) && group.replicas.count { !shard.isDown($0) } * 2 > group.replicas.count
    }

    /// Whether the group exists and this node has never known it to have a leader.
    private func isNew(_ group: GroupID) -> Bool {
        guard shard.leader(of: group) == nil, shard.lastTerm(of: group) == .zero,
            let image = shard.metadata
        else { return false }
        return image.partition(of: group) != nil
            || image.coordinators.contains { $0.group == group }
    }
}
