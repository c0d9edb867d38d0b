internal import MartletCheckers
internal import MartletGroups
internal import MartletModel

/// Injects I/O errors, latency, lack of space and corruption into one volume of a node.
final class DiskFaultInjector: SimulationComponent, NodeObserver {
    let context: SimulationContext
    private let host: NodeHost

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
    }

    /// Returns false if the fault is of another kind.
    func inject(_ fault: FaultClass, into node: SimulatedNode) -> Bool {
        // The home shard is always busy, while the others may have no groups at all.
        let volume =
            faultRandom.happens(permille: 500) ? node.volumes[0] : faultRandom.pick(node.volumes)
        let disk = volume.disk
        switch fault {
        case .diskFull:
            let freeMax = max(2_000, options.shard.diskReserveBytes * 5 / 4)
            disk.faults.capacity = disk.usedBytes + faultRandom.below(freeMax)
            begin(.diskFilled, on: node, lasting: 1_000_000_000) { disk.faults.capacity = nil }
        case .spaceErrors:
            node.mayStop = true
            disk.faults.fullPermille = faultRandom.pick([20, 200, 1_000])
            begin(.spaceRanShort, on: node, lasting: 500_000_000) { disk.faults.fullPermille = 0 }
        case .readOnlyDisk:
            node.mayStop = true
            disk.faults.isReadOnly = true
            begin(.diskTurnedReadOnly, on: node, lasting: 500_000_000) {
                disk.faults.isReadOnly = false
            }
        case .readError:
            node.mayStop = true
            disk.faults.readFaultPermille = faultRandom.pick([10, 100, 500])
            begin(.readsFailed, on: node, lasting: 300_000_000) {
                disk.faults.readFaultPermille = 0
            }
        case .syncError:
            log("node \(node.id): the next sync fails")
            mark(.syncFailed)
            node.mayStop = true
            disk.faults.syncFault = faultRandom.pick(SyncFault.allCases)
        case .diskStalls:
            mark(.diskStalled)
            volume.stall = faultRandom.between(1_000_000_000...SimulationOptions.diskLatencyMax)
        case .slowDisk: slowDown(volume, of: node)
        case .bitRot: corrupt(volume, of: node)
        default: return false
        }
        return true
    }

    /// Counts a fault that has begun, and schedules its end after about `typical` nanoseconds.
    private func begin(
        _ fault: CoverageProbe,
        on node: SimulatedNode,
        lasting typical: UInt64,
        end: @escaping () -> Void
    ) {
        log("node \(node.id): \(fault)")
        mark(fault)
        schedule(after: faultRandom.heavyTailed(typical)) { if self.isFaulty { end() } }
    }

    /// Slows a volume down, sometimes so much that the leader changes during one write.
    func slowDown(_ volume: SimulatedVolume, of node: SimulatedNode) {
        let slowest = max(options.electionTime / options.diskLatency, 3)
        let isVerySlow = faultRandom.happens(permille: 400)
        volume.slowdown = faultRandom.between(2...(isVerySlow ? slowest : 100))
        begin(.diskSlowed, on: node, lasting: 1_000_000_000) { volume.slowdown = 1 }
    }

    /// Interrupts repairs with slow disks and crash loops, so that journals roll while they run.
    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        guard isFaulty, let damaged = process.shards.first(where: \.recovery.hasDamagedGroups)
        else { return }
        if options.has(.slowDisk), faultRandom.happens(permille: 400) {
            slowDown(damaged.volume, of: node)
        }
        guard options.has(.crashLoops), faultRandom.happens(permille: 400) else { return }
        node.crashesLeft = max(node.crashesLeft, faultRandom.between(1...4))
    }

    /// Corrupts a file other than the journal's end, which `DiskReplacementInjector` covers.
    private func corrupt(_ volume: SimulatedVolume, of node: SimulatedNode) {
        guard host.budget.mayDamage(node), node.isRunning else { return }
        if options.usesValueFiles, faultRandom.happens(permille: 500) {
            return corruptValueFile(of: node)
        }
        if options.streams.isOn, faultRandom.happens(permille: 400) {
            return corruptSegment(on: volume, of: node)
        }
        if faultRandom.happens(permille: 400) { return corruptWhileRunning(volume, of: node) }
        let kept = volume.disk.files.map(\.path).filter { $0.hasPrefix("journal/records-") }
        if !kept.isEmpty, faultRandom.happens(permille: 400) {
            let damage = faultRandom.pick([Damage.garbledSector, .truncatedFile, .lostFile])
            return killAndDamage(faultRandom.pick(kept), on: volume, of: node, by: damage)
        }
        let candidates = pickColdFiles(on: volume.disk)
        guard !candidates.isEmpty else { return }
        let path = faultRandom.pick(candidates)
        killAndDamage(path, on: volume, of: node, by: faultRandom.pick(Damage.allCases))
    }

    /// Returns either the sealed journal files or the snapshots.
    ///
    /// Sealed files are rarer, so they are asked for more often.
    private func pickColdFiles(on disk: SimulatedDisk) -> [String] {
        faultRandom.happens(permille: 700)
            ? disk.coldJournalFiles.map(\.path)
            : disk.files.map(\.path).filter { $0.hasSuffix(".snap") }
    }

    func killAndDamage(
        _ path: String,
        on volume: SimulatedVolume,
        of node: SimulatedNode,
        by damage: Damage
    ) {
        host.kill(node)
        guard let offset = volume.disk.suffer(damage, at: path) else { return }
        noteCorruption(of: path, on: volume, of: node, "\(damage) at byte \(offset)")
        mark(.bitRotted)
        mark(damage.mark)
    }

    /// Flips a checksummed bit under the running process, whose scrubber must find it.
    func corruptWhileRunning(_ volume: SimulatedVolume, of node: SimulatedNode) {
        guard host.budget.mayDamage(node), node.isRunning, options.shard.scrubBytesPerSecond > 0
        else { return }
        let candidates = pickColdFiles(on: volume.disk).filter {
            !volume.corruptedPaths.contains($0)
        }
        guard !candidates.isEmpty else { return }
        let path = faultRandom.pick(candidates)
        guard let file = volume.disk.file(at: path), let offset = flipCheckedBit(of: file) else {
            return
        }
        noteCorruption(of: path, on: volume, of: node, "a flipped bit at byte \(offset)")
        volume.corruptedFiles.append(.init(path: path, file: file))
        mark(.bitWorn)
    }

    /// Corrupts a sealed segment.
    ///
    /// The node must find the damage and fetch the records from a peer.
    private func corruptSegment(on volume: SimulatedVolume, of node: SimulatedNode) {
        guard options.shard.scrubBytesPerSecond > 0 else { return }
        let segments = volume.disk.files.map(\.path).filter { $0.hasSuffix(".log") }
        let sealed = zip(segments, segments.dropFirst()).filter { segment, next in
            segment.lastIndex(of: "/").map { next.hasPrefix(segment[...$0]) } ?? false
        }
        let candidates = sealed.map(\.0).filter { !volume.corruptedPaths.contains($0) }
        guard !candidates.isEmpty else { return }
        let path = faultRandom.pick(candidates)
        guard let file = volume.disk.file(at: path) else { return }
        let original = file.content
        let damage = faultRandom.pick([Damage.flippedBit, .garbledSector, .lostWrite])
        if damage == .flippedBit {
            _ = flipCheckedBit(of: file)
        } else if volume.disk.suffer(damage, at: path) == nil {
            return
        }
        noteCorruption(of: path, on: volume, of: node, "\(damage)")
        volume.corruptedSegments.append(.init(path: path, file: file, originalContent: original))
        mark(.recordsRotted)
    }

    /// Damages a listed value file; a restart before its repair may find the snapshot lost.
    private func corruptValueFile(of node: SimulatedNode) {
        let candidates = (node.process?.shards ?? []).flatMap { shard in
            // Clients read the newest files most often.
            shard.listedValuePaths.suffix(faultRandom.pick([2, .max])).map { (shard.volume, $0) }
        }
        guard let (volume, path) = candidates.randomElement(using: &faultRandom),
            !volume.corruptedPaths.contains(path), let file = volume.disk.file(at: path)
        else { return }
        let (original, damage) = (file.content, faultRandom.pick(Damage.allCases))
        guard let offset = volume.disk.suffer(damage, at: path),
            file.content != original || damage == .lostFile || damage == .unreadableSector
        else { return }
        noteCorruption(of: path, on: volume, of: node, "\(damage) at byte \(offset)")
        volume.corruptedValueFiles.append(.init(path: path, file: file))
        mark(.valueFileDamaged)
        if faultRandom.happens(permille: 300) { host.kill(node) }
    }

    /// Returns the bit's offset, or nil if no checksum covers any part of the file.
    private func flipCheckedBit(of file: SimulatedFile) -> Int? {
        let ranges = file.checkedRanges
        guard !ranges.isEmpty else { return nil }
        let range = faultRandom.pick(ranges)
        let offset = faultRandom.between(range.lowerBound...range.upperBound - 1)
        file.rot(at: offset, bit: faultRandom.below(8))
        return offset
    }

    private func noteCorruption(
        of path: String,
        on volume: SimulatedVolume,
        of node: SimulatedNode,
        _ detail: String
    ) {
        log("node \(node.id): \(path) is corrupted by \(detail)")
        node.isDamaged = true
        volume.corruptedPaths.append(path)
        if options.shard.referencedBytesMin != nil, path.hasPrefix("journal/") {
            volume.mayHaveCorruptRecords = true
        }
        host.monitors.catalog.noteDataLoss()
    }
}
