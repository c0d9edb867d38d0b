internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Tells whether the replicas of all groups have converged after the faults have ended.
///
/// A returned violation describes what is still pending, and fails the run only if it lasts. A
/// thrown one fails it at once.
final class ConvergenceCheck {
    private let cluster: Cluster
    private let monitors: Monitors

    init(_ cluster: Cluster, monitors: Monitors) {
        self.cluster = cluster
        self.monitors = monitors
    }

    func pending() throws(Violation) -> Violation? {
        for group in monitors.catalog.permanentGroups {
            if let pending = pendingReplication(of: group) { return pending }
        }
        for keyspace in monitors.keyspaces.all {
            if let pending = try remainingLeases(in: keyspace) { return pending }
        }
        let images = cluster.healedMembers.flatMap {
            $0.process?.shards.map(\.shard.metadata) ?? []
        }
        guard images.allSatisfy({ $0 == images[0] }) else {
            return Violation(.convergence, "the cluster's metadata differs between nodes or shards")
        }
        if let pending = monitors.streams.unfinishedMove { return pending }
        for group in monitors.catalog.streamGroups {
            if let pending = pendingReplication(of: group.group) { return pending }
        }
        return try monitors.streams.openTransaction() ?? unrepairedFile
    }

    /// Requires all replicas to follow a live leader and to have applied the same, complete log.
    func pendingReplication(of group: GroupID) -> Violation? {
        var applied: LogIndex?
        for node in cluster.healedMembers where monitors.catalog.isPlaced(group, on: node.id) {
            guard let status = node.status(group) else {
                return Violation(.availability, "node \(node.id) does not run group \(group)")
            }
            guard let leader = status.leader else {
                return Violation(.availability, "node \(node.id) knows no leader of \(group)")
            }
            guard cluster.node(leader)?.isLeftBroken != true else {
                return Violation(
                    .availability,
                    "node \(node.id) follows the unreachable node \(leader) in group \(group)"
                )
            }
            guard !status.isDamaged else {
                return Violation(.repair, "group \(group) on node \(node.id) is not repaired")
            }
            guard status.appliedIndex == applied ?? status.appliedIndex,
                status.lastIndex == status.appliedIndex
            else {
                return Violation(.convergence, "node \(node.id) is at \(status) in group \(group)")
            }
            applied = status.appliedIndex
        }
        return nil
    }

    /// Compares all replicas in full, and requires every lease to have expired.
    private func remainingLeases(in observed: ObservedKeyspace) throws(Violation) -> Violation? {
        for node in cluster.healedMembers {
            guard let group = observed.group, let keyspace = node.keyspace(group),
                let index = node.status(group)?.appliedIndex
            else { continue }
            try observed.compare(keyspace, at: index, on: node.id, isThorough: true)
            guard keyspace.leases.isEmpty else {
                return Violation(
                    .catchUp,
                    "node \(node.id) still has the leases \(keyspace.leases) at \(keyspace.time)"
                )
            }
        }
        return nil
    }

    private var unrepairedFile: Violation? {
        for node in cluster.healedMembers where node.isRunning {
            guard let path = node.volumes.flatMap(\.unrepairedPaths).first else { continue }
            return Violation(.scrubbing, "\(path) on node \(node.id) is still corrupt")
        }
        return nil
    }

    /// The state of every replica, for the message of a cluster that does not recover.
    var overview: String {
        let moving = monitors.catalog.streamGroups.filter(\.moves.areUnderWay).map(\.group)
        return cluster.nodes.flatMap { node -> [String] in
            guard node.isRunning else { return ["  node \(node.id): down"] }
            return (monitors.catalog.permanentGroups + moving).compactMap { group in
                guard let status = node.status(group), let members = node.members(group) else {
                    return nil
                }
                return "  node \(node.id) group \(group): \(status) of \(members)"
            }
        }.joined(separator: "\n")
    }
}
