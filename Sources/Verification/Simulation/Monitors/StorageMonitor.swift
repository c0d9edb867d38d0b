internal import MartletCheckers
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Checks that recovery and the scrubber report damage only where some was injected.
final class StorageMonitor: SimulationComponent, NodeObserver, TurnObserver {
    let context: SimulationContext
    private let raft: RaftMonitor

    init(raft: RaftMonitor, catalog: GroupCatalog) {
        context = catalog.context
        self.raft = raft
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) throws(Violation) {
        let recoveries = process.shards.map(\.recovery)
        for recovery in recoveries { markCoverage(of: recovery, boots: node.starts) }
        for (recovery, volume) in zip(recoveries, node.volumes) where volume.corruptedPaths.isEmpty
        {
            guard let damage = recovery.damages.first, !node.mayStop else { continue }
            throw Violation(.recovery, "node \(node.id) finds damage on a good disk: \(damage)")
        }
        let fixed = recoveries.flatMap(\.fixed).filter(\.isDamaged)
        let damaged = fixed.map(\.id)
        guard !damaged.isEmpty else {
            // A dynamic group may have lost entries too. A second damaged node could then leave
            // it without a leader, so the node still counts against the fault budget.
            let hasDynamicGroups =
                options.keyspaces > 1 || options.keyspacePause > 0 || options.streams.isOn
            let mayLackData =
                hasDynamicGroups && recoveries.contains(where: \.mayLackDynamicGroups)
                || node.volumes.contains { !$0.unrepairedPaths.isEmpty || $0.mayHaveCorruptRecords }
            node.isDamaged = node.hasReplacedDisk || node.isDamaged && mayLackData
            return
        }
        let lost = fixed.filter { $0.intactLog == nil }.map(\.id)
        guard node.isDamaged || options.damagesAllNodes && lost.isEmpty else {
            throw Violation(.recovery, "node \(node.id) finds damage on a good disk: \(damaged)")
        }
        mark(.damageFound)
        log("node \(node.id) has damaged groups: \(damaged)")
        for group in lost { raft.lostEntries(of: group, on: node.id) }
    }

    private func markCoverage(of recovery: ShardRecovery, boots: UInt64) {
        if recovery.hasTornSnapshot { mark(.snapshotTorn) }
        for replica in recovery.fixed where replica.restored.entries.isEmpty {
            if replica.restored.snapshot.index > .zero {
                mark(.recoveredBehindSnapshot)
            } else if boots > 1 {
                mark(.recoveredInFullyNewJournal)
            }
        }
    }

    func turnComputed(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        // The repair that follows would hide the loss.
        for case .recordsUnreadable(_, let reason) in effects.events
        where !host.node.mayStop && host.volume.corruptedPaths.isEmpty {
            throw Violation(.scrubbing, "\(host) cannot read records on a good disk: \(reason)")
        }
        for case .recordRepair(_, let records, let step) in effects.events where !host.node.mayStop
        {
            // A replica that is sent a snapshot inherits its sender's missing segments.
            guard step == .found || step == .repaired,
                host.nodeHost.cluster.hadCorruption
            else { throw Violation(.scrubbing, "\(host) reports \(step) \(records)") }
        }
        for case .valueRepair(let group, let values, .lost) in effects.events
        where !host.node.mayStop && host.shard.members(group)?.voters.count ?? 0 > 2
            && !hasPeerInValueOutage(host)
        {
            throw Violation(.valueDurability, "\(host) gives up \(values) of group \(group)")
        }
        for case .corruptionFound(let error) in effects.events where !host.node.mayStop {
            if case .damaged(let path, _, _) = error, host.volume.corruptedPaths.contains(path) {
                continue
            }
            if case .failed(.failed(let path, _)) = error, host.volume.corruptedPaths.contains(path)
            {
                continue
            }
            if case .damaged(let path, _, _) = error, host.volume.mayHaveCorruptRecords,
                path.hasSuffix(".log") || path.hasPrefix("journal/records-")
            {
                continue
            }
            throw Violation(.scrubbing, "\(host) finds corruption on a good disk: \(error)")
        }
    }

    /// Whether a peer failed all reads during a search that ends now, which takes up to four elections.
    ///
    /// No copy may then be readable. `ValueFileCheck` still requires all of them at the end.
    private func hasPeerInValueOutage(_ host: ShardHost) -> Bool {
        host.nodeHost.cluster.nodes.contains { peer in
            guard peer !== host.node, let end = peer.valueOutageEnd else { return false }
            return now < end + 4 * options.electionTime
        }
    }
}
