internal import Checkers
internal import Controller
internal import Groups
internal import Model

/// Replaces a node's disks with empty ones or older copies, or damages the end of a journal.
///
/// The other nodes must reject the node before it casts a vote or acknowledges an entry
/// (`RaftObserver.counts`).
final class DiskReplacementInjector: SimulationComponent, NodeObserver {
    /// A copy of all volumes of a node.
    private struct Backup {
        var images: [DiskImage]
        var boots: UInt64
        var watermark: NodeLife
    }

    let context: SimulationContext
    private let host: NodeHost
    private let disks: DiskFaultInjector
    /// Backups that are yet to be restored, by node index.
    private var backups: [Backup?]
    /// For a node whose journal's end was damaged, its watermark before that, until it restarts.
    private var watermarksBeforeDamage: [NodeLife?]

    init(_ host: NodeHost, disks: DiskFaultInjector) {
        context = host.context
        self.host = host
        self.disks = disks
        backups = host.cluster.nodes.map { _ in nil }
        watermarksBeforeDamage = host.cluster.nodes.map { _ in nil }
    }

    func inject(_ fault: FaultClass, into node: SimulatedNode) {
        // A pending restore goes first: after a wipe the budget rarely allows another loss.
        for node in host.cluster.nodes where !node.hasReplacedDisk {
            guard let backup = backups[node.index] else { continue }
            guard replaceDisks(of: node, with: backup) else { return }
            mark(.diskRolledBack)
            backups[node.index] = nil
            return
        }
        switch fault {
        case .diskWiped: wipe(node)
        case .journalEndHurt: damageJournalEnd(of: node)
        default: backUp(node)
        }
    }

    private func wipe(_ node: SimulatedNode) {
        // A sole founder would found a new cluster on an empty disk.
        guard options.founders > 1 || node.index > 0 else { return }
        let empty = Backup(
            images: node.volumes.map { _ in DiskImage() },
            boots: 0,
            watermark: NodeLife(incarnation: Incarnation(1_000_000 + node.starts), batch: 0)
        )
        if replaceDisks(of: node, with: empty) { mark(.diskWiped) }
    }

    private func backUp(_ node: SimulatedNode) {
        guard backups[node.index] == nil, let watermark = node.process?.durableWatermark,
            !host.budget.decidesAlone(node)
        else { return }
        mark(.diskCopied)
        let images = node.volumes.map { $0.disk.image() }
        backups[node.index] = Backup(images: images, boots: node.boots, watermark: watermark)
    }

    /// Damages one of the two newest journal files.
    ///
    /// Lost batches at the end cannot always be told from a torn write. The node either reports
    /// damage, as for any other file, or starts as an older copy of itself.
    private func damageJournalEnd(of node: SimulatedNode) {
        guard let current = node.process?.durableWatermark, current.batch > 0,
            !host.budget.decidesAlone(node)
        else { return }
        let older = NodeLife(incarnation: node.incarnation, batch: current.batch - 1)
        guard takeDown(node, toReturnAt: older) else { return }
        watermarksBeforeDamage[node.index] = current
        let volume = node.volumes[0]
        let newest = volume.disk.files.filter { $0.path.hasPrefix("journal/journal-") }.suffix(2)
        let path = faultRandom.pick(Array(newest)).path
        disks.killAndDamage(path, on: volume, of: node, by: faultRandom.pick(Damage.allCases))
        mark(.journalEndHurt)
    }

    /// Decides whether a damaged journal end has lost batches that the other nodes know of.
    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        guard let before = watermarksBeforeDamage[node.index].take() else { return }
        let recovered = process.durableWatermark
        node.hasReplacedDisk = !recovered.holds(before)
        guard node.hasReplacedDisk else { return }
        host.budget.noteReplacedDisk(of: node, recovered)
        mark(.journalEndLost)
        host.monitors.raft.lostDisk(of: node.id)
    }

    private func replaceDisks(of node: SimulatedNode, with backup: Backup) -> Bool {
        guard takeDown(node, toReturnAt: backup.watermark) else { return false }
        log("node \(node.id): the disk is replaced, back to \(backup.watermark)")
        for (volume, image) in zip(node.volumes, backup.images) { volume.disk.replace(with: image) }
        node.boots = backup.boots
        node.incarnation = backup.watermark.incarnation
        host.monitors.raft.lostDisk(of: node.id)
        return true
    }

    /// Kills the node if every other node with its own disk has seen a later watermark of it.
    private func takeDown(_ node: SimulatedNode, toReturnAt watermark: NodeLife) -> Bool {
        guard host.budget.mayDamage(node), !node.hasReplacedDisk, node.isRunning else {
            return false
        }
        let witnesses = host.cluster.nodes.filter { $0 !== node && !$0.hasReplacedDisk }
        let isDetectable = witnesses.allSatisfy { witness in
            let seen = witness.process?.home.shard.heardLife(of: node.id)
            return !witness.mayStop && seen.map { !watermark.holds($0) } ?? false
        }
        guard isDetectable else { return false }
        for witness in witnesses { witness.disarm() }
        host.kill(node)
        node.isDamaged = true
        node.hasReplacedDisk = true
        host.monitors.catalog.noteDataLoss()
        host.budget.noteReplacedDisk(of: node, watermark)
        return true
    }
}
