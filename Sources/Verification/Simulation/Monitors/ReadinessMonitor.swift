internal import MartletCheckers
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore

/// Checks that no range is read from, and no watch created on, a replica that has not caught up.
///
/// It does not consult the node's `Readiness`, only the indexes that replicas apply and the answers they count.
final class ReadinessMonitor: TurnObserver {
    /// What was seen of one replica since it was opened.
    struct Sighting {
        /// Tells the replica from a later one of the same group.
        let slot: Int

        /// The highest index that any replica had applied when this one was opened.
        let floor: LogIndex
        var answers: (ranges: UInt64, watches: Int)
        var lastIndex: LogIndex
        var appliedIndex = LogIndex.zero

        /// The last tick at which a leader's entries arrived, or that of the opening.
        var fedAt: Tick
    }

    private struct Key: Hashable {
        var node: NodeID
        var group: GroupID
    }

    /// The election timeouts that a replica must have gone without a leader before it answers from old state.
    private static let silentElections = 2

    private let catalog: GroupCatalog
    private var highestApplied: [GroupID: LogIndex] = [:]

    /// The floor of each node's first replica of a group; no restart excuses an answer from below it.
    private var firstFloors: [Key: LogIndex] = [:]

    init(catalog: GroupCatalog) { self.catalog = catalog }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        for group in catalog.keyspaceGroups {
            guard let replica = host.shard.engine.replicas[group],
                let machine = host.shard.keyspace(group)
            else { continue }
            let (status, tick) = (replica.status, host.shard.engine.context.tick)
            let highest = highestApplied[group] ?? .zero
            highestApplied[group] = max(highest, status.appliedIndex)
            let answers = (ranges: machine.counters.ranges, watches: machine.watches.watchCount)
            var seen =
                host.observed.sightings[group].flatMap { $0.slot == replica.slot ? $0 : nil }
                ?? Sighting(
                    slot: replica.slot,
                    floor: highest,
                    answers: (0, 0),
                    lastIndex: status.lastIndex,
                    fedAt: tick
                )
            let key = Key(node: host.node.id, group: group)
            if firstFloors[key] == nil { firstFloors[key] = seen.floor }
            // The ranges of an applied transaction are counted too, although nobody is answered.
            let wasRead =
                answers.ranges > seen.answers.ranges && status.appliedIndex == seen.appliedIndex
            if wasRead || answers.watches > seen.answers.watches {
                let silence =
                    Self.silentElections * host.shard.engine.context.settings.raft.electionTicks
                let floor = tick >= seen.fedAt + silence ? firstFloors[key] ?? .zero : seen.floor
                guard status.appliedIndex >= floor else {
                    throw Violation(
                        .readiness,
                        "\(host) answers for group \(group) at index \(status.appliedIndex), but "
                            + "\(floor) was applied before its replica was opened"
                    )
                }
            }
            // The installation of a snapshot may end long after its last chunk has arrived.
            if status.lastIndex != seen.lastIndex, status.lastIndex > replica.raft.snapshot.index {
                seen.fedAt = tick
            }
            (seen.answers, seen.lastIndex) = (answers, status.lastIndex)
            seen.appliedIndex = status.appliedIndex
            host.observed.sightings[group] = seen
        }
    }
}
