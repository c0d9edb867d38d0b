internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Wipes a node's volumes, rolls all or one of them back, or damages the end of a journal.
///
/// The other nodes must reject the node before it casts a vote or acknowledges an entry.
final class DiskReplacementInjector: SimulationComponent, NodeObserver, Workload {
    /// A copy of some volumes of a node.
    private struct Backup {
        /// The images by shard; nil for a volume that was not copied.
        var images: [DiskImage?]
        /// The watermarks of the copied journals, likewise.
        var watermarks: [DiskWatermark?]
        /// `node.json` and its neighbours, if the whole data directory was copied.
        var directory: DiskImage?
    }

    let context: SimulationContext
    private let host: NodeHost
    private let disks: DiskFaultInjector
    /// Backups that are yet to be restored, by node index.
    private var backups: [Backup?]
    /// By node index, a journal whose end was damaged and its watermark before, until the restart.
    private var damagedEnds: [(shard: Int, watermark: DiskWatermark)?]

    init(_ host: NodeHost, disks: DiskFaultInjector) {
        context = host.context
        self.host = host
        self.disks = disks
        backups = host.cluster.nodes.map { _ in nil }
        damagedEnds = host.cluster.nodes.map { _ in nil }
    }

    func inject(_ fault: FaultClass, into node: SimulatedNode) {
        // A pending restore goes first: after a wipe the budget rarely allows another loss.
        for node in host.cluster.nodes where !node.hasReplacedDisk {
            guard let backup = backups[node.index] else { continue }
            if restore(backup, on: node) {
                mark(backup.directory == nil ? .journalRolledBack : .diskRolledBack)
                backups[node.index] = nil
            } else if backup.directory == nil, faultRandom.happens(permille: 200) {
                // An idle shard's journal never advances, so its copy would never be older.
                backups[node.index] = nil
            }
            return
        }
        switch fault {
        case .diskWiped: wipe(node)
        case .journalEndHurt: damageJournalEnd(of: node)
        case .journalRolledBack where node.volumes.count > 1:
            // Only the journal of a shard with a busy group advances, so that a copy becomes older.
            let groups = host.monitors.catalog.busyGroups
            let group = faultRandom.happens(permille: 700) ? groups[groups.count - 1] : groups[0]
            backUp(node, only: node.process?.owner(of: group).id.number)
        default: backUp(node, only: nil)
        }
    }

    private func wipe(_ node: SimulatedNode) {
        // A sole founder would found a new cluster on an empty disk.
        guard options.founders > 1 || node.index > 0 else { return }
        let watermark = DiskWatermark(incarnation: Incarnation(1_000_000 + node.starts), batch: 0)
        let empty = Backup(
            images: node.volumes.map { _ in DiskImage() },
            watermarks: node.volumes.map { _ in watermark },
            directory: DiskImage()
        )
        guard restore(empty, on: node) else { return }
        mark(.diskWiped)
    }

    private func backUp(_ node: SimulatedNode, only shard: Int?) {
        guard backups[node.index] == nil, let watermarks = node.process?.durableWatermarks,
            !host.budget.decidesAlone(node)
        else { return }
        mark(.diskCopied)
        let isCopied = node.volumes.indices.map { shard ?? $0 == $0 }
        backups[node.index] = Backup(
            images: zip(isCopied, node.volumes).map { $0 ? $1.disk.image() : nil },
            watermarks: zip(isCopied, watermarks).map { $0 ? $1 : nil },
            directory: shard == nil ? node.files.directory.image() : nil
        )
    }

    private func restore(_ backup: Backup, on node: SimulatedNode) -> Bool {
        guard takeDown(node, toReturnAt: backup.watermarks) else { return false }
        log("node \(node.id): volumes are replaced, back to \(backup.watermarks)")
        for (shard, image) in backup.images.enumerated() {
            guard let image else { continue }
            node.volumes[shard].disk.replace(with: image)
            noteLoss(of: shard, on: node)
        }
        if let image = backup.directory { node.files.directory.replace(with: image) }
        return true
    }

    /// Damages one of the two newest files of a journal.
    ///
    /// Lost batches at the end cannot always be told from a torn write. The node either reports
    /// damage, as for any other file, or starts as an older copy of itself.
    private func damageJournalEnd(of node: SimulatedNode) {
        let shard = faultRandom.below(node.volumes.count)
        guard let current = node.process?.durableWatermarks[shard], current.batch > 0,
            !host.budget.decidesAlone(node)
        else { return }
        let older = DiskWatermark(incarnation: current.incarnation, batch: current.batch - 1)
        guard takeDown(node, toReturnAt: node.volumes.indices.map { $0 == shard ? older : nil })
        else { return }
        damagedEnds[node.index] = (shard, current)
        let volume = node.volumes[shard]
        let newest = volume.disk.files.filter { $0.path.hasPrefix("journal/journal-") }.suffix(2)
        let path = faultRandom.pick(Array(newest)).path
        disks.killAndDamage(path, on: volume, of: node, by: faultRandom.pick(Damage.allCases))
        mark(.journalEndHurt)
    }

    /// Decides whether a damaged journal end has lost batches that the other nodes know of.
    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        guard let (shard, before) = damagedEnds[node.index].take() else { return }
        node.hasReplacedDisk = !process.durableWatermarks[shard].holds(before)
        guard node.hasReplacedDisk else { return }
        mark(.journalEndLost)
        noteLoss(of: shard, on: node)
    }

    private func noteLoss(of shard: Int, on node: SimulatedNode) {
        node.volumes[shard].isOutdated = true
        if shard == ShardID.home.number { host.monitors.raft.lostDisk(of: node.id) }
    }

    /// Kills the node if every other node with its own disk has seen a later watermark of it.
    private func takeDown(_ node: SimulatedNode, toReturnAt watermarks: [DiskWatermark?]) -> Bool {
        guard host.budget.mayDamage(node), !node.hasReplacedDisk, node.isRunning else {
            return false
        }
        let witnesses = host.cluster.nodes.filter {
            $0 !== node && $0.isAdmitted && !$0.hasReplacedDisk
        }
        let isDetectable = witnesses.allSatisfy { witness in
            !witness.mayStop
                && watermarks.areOlder {
                    witness.process?.home.shard.observedWatermark(of: node.id, shard: $0)
                }
        }
        guard isDetectable else { return false }
        for witness in witnesses { witness.disarm() }
        host.kill(node)
        node.isDamaged = true
        node.hasReplacedDisk = true
        host.monitors.catalog.noteDataLoss()
        host.budget.noteReplacedDisk(of: node, watermarks)
        return true
    }

    /// Requires every member with an outdated volume to have been rejected.
    func pendingConvergence() -> Violation? {
        host.cluster.healedMembers.first { $0.volumes.contains(where: \.isOutdated) }
            .map { Violation(.recovery, "node \($0.id) runs on an outdated journal") }
    }
}

extension [DiskWatermark?] {
    /// Whether any of these watermarks, indexed by shard, is older than the one that a peer knows.
    func areOlder(than known: (ShardID) -> DiskWatermark?) -> Bool {
        enumerated().contains { shard, watermark in
            guard let watermark, let known = known(ShardID(shard)) else { return false }
            return !watermark.holds(known)
        }
    }
}
