internal import MartletCheckers
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// Damages every kind of flushed file on all nodes at once, in places that leave a good copy.
///
/// A record or a group's snapshot is damaged on one node only, and only once all three have it, so a
/// copy survives the loss of any node. No such damage may cost a vote or a record (docs/design/streams.md,
/// docs/design/groups.md).
final class DamageSweep: SimulationComponent, Workload {
    private enum FileKind: CaseIterable {
        case segment, index, references, referencedBatches, snapshot

        /// A start reads a value file's index, and loses the snapshot if that is damaged.
        case valueBlock, valueFile

        var isOfValues: Bool { self == .valueBlock || self == .valueFile }
    }

    /// Offsets of a partition, or revisions of a keyspace, that are damaged on a node.
    private struct Claim {
        let group: GroupID
        let node: NodeID
        let offsets: Range<Offset>
    }

    private static let pause: UInt64 = 300_000_000
    private static let allOffsets = Offset.zero..<Offset(.max)

    let context: SimulationContext
    private let host: NodeHost

    /// What has been damaged since all nodes were last intact.
    private var claims: [Claim] = []
    private var lostSnapshots: [GroupID] = []

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
    }

    private var nodes: [SimulatedNode] { host.cluster.nodes }
    private var catalog: GroupCatalog { host.monitors.catalog }

    func start() {
        guard options.damagesAllNodes else { return }
        schedule(after: Self.pause) { self.strike() }
    }

    /// Requires the surviving nodes to have repaired every segment.
    func pendingConvergence() -> Violation? {
        guard options.damagesAllNodes else { return nil }
        return host.cluster.healedMembers.lazy.compactMap(damage).first
    }

    /// Damages all nodes in one go, so that none has repaired its damage before the next has some.
    private func strike() {
        guard isFaulty else { return }
        schedule(after: Self.pause) { self.strike() }
        guard nodes.allSatisfy(\.isRunning) else { return }
        if nodes.allSatisfy({ damage(on: $0) == nil }) { (claims, lostSnapshots) = ([], []) }
        let kinds = FileKind.allCases.filter { options.usesValueFiles || !$0.isOfValues }
        let isOnlyValues = options.usesValueFiles && faultRandom.happens(permille: 300)
        let blows = nodes.shuffled(using: &faultRandom).compactMap { node in
            let kind = isOnlyValues ? .valueBlock : faultRandom.pick(kinds)
            return choose(kind, on: node).map { (node, kind, $0) }
        }
        if blows.count == nodes.count { mark(.allNodesDamaged) }
        for (node, kind, (volume, path)) in blows { damage(kind, at: path, on: volume, of: node) }
    }

    /// Picks a file, and claims what it holds; nil if another node may lack that.
    private func choose(_ kind: FileKind, on node: SimulatedNode) -> (SimulatedVolume, String)? {
        let groups =
            switch kind {
            case .snapshot: catalog.fixedGroups + catalog.activeStreamGroups
            case .valueBlock, .valueFile: catalog.keyspaceGroups
            case .segment, .index, .references, .referencedBatches: catalog.partitions
            }
        guard let group = groups.randomElement(using: &faultRandom),
            let volume = node.process?.owner(of: group).volume
        else { return nil }
        let paths = volume.disk.files.map(\.path).filter { !volume.corruptedPaths.contains($0) }
        let path: String?
        switch kind {
        case .snapshot:
            path = paths.last { $0.hasPrefix("groups/\(group)/") && $0.hasSuffix(".snap") }
            guard path != nil, claimSnapshot(of: group, on: node) else { return nil }
        case .valueBlock, .valueFile:
            let files = node.shard(of: group)?.keyspace(group)?.files.files
            guard let file = files?.randomElement(using: &faultRandom),
                paths.contains(file.path(in: group)),
                kind == .valueFile
                    ? claimSnapshot(of: group, on: node)
                    : claimFirstBlock(of: file, group, on: node)
            else { return nil }
            path = file.path(in: group)
        case .referencedBatches:
            path = paths.filter { $0.hasPrefix("journal/records-") }.randomElement(
                using: &faultRandom
            )
            guard path != nil, claimAllRecords(on: node) else { return nil }
        case .segment, .index, .references:
            guard let manifest = segments(of: group, on: node),
                let segment = manifest.segments.randomElement(using: &faultRandom)
            else { return nil }
            let suffix = kind == .segment ? "log" : kind == .index ? "index" : "refs"
            let name = SegmentFiles(in: "groups", of: group).path(of: segment).dropLast(3) + suffix
            path = paths.first { $0 == name }
            // What is appended to an active segment may share a damaged block.
            let end =
                segment == manifest.segments.last ? Self.allOffsets.upperBound : segment.endOffset
            guard path != nil, isFlushedEverywhere(group, upTo: segment.endOffset),
                claim(segment.baseOffset..<end, of: group, on: node)
            else { return nil }
        }
        return path.map { (volume, $0) }
    }

    private func claim(_ offsets: Range<Offset>, of group: GroupID, on node: SimulatedNode) -> Bool
    {
        guard
            !claims.contains(where: {
                $0.group == group && $0.node != node.id && $0.offsets.overlaps(offsets)
            })
        else { return false }
        claims.append(Claim(group: group, node: node.id, offsets: offsets))
        return true
    }

    /// In an encrypted file, the block may share a frame with the index.
    private func claimFirstBlock(
        of file: ValueFile,
        _ group: GroupID,
        on node: SimulatedNode
    ) -> Bool {
        guard !options.encrypts, let block = file.positions(inBlock: 0) else { return false }
        let isEverywhere = nodes.allSatisfy {
            let end = $0.shard(of: group)?.keyspace(group)?.files.flushedEnd(of: file.history)
            return end ?? ChangePosition() >= block.upperBound
        }
        let (first, last) = (block.lowerBound.revision, block.upperBound.revision)
        return isEverywhere
            && claim(Offset(first.number)..<Offset(last.number + 1), of: group, on: node)
    }

    private func claimAllRecords(on node: SimulatedNode) -> Bool {
        lostSnapshots.isEmpty
            && catalog.partitions.allSatisfy { group in
                let end = segments(of: group, on: node)?.endOffset ?? .zero
                return isFlushedEverywhere(group, upTo: end)
                    && claim(Self.allOffsets, of: group, on: node)
            }
    }

    /// The others must have all that the snapshot covers; compacted segments are of no use without it.
    private func claimSnapshot(of group: GroupID, on node: SimulatedNode) -> Bool {
        guard !lostSnapshots.contains(group), let applied = node.status(group)?.appliedIndex,
            nodes.allSatisfy({ $0.status(group)?.durableIndex ?? .zero >= applied }),
            nodes.allSatisfy({ $0.status(group)?.commitIndex ?? .zero >= applied })
        else { return false }
        let isCompacted = options.streams.keys > 0 && catalog.partitions.contains(group)
        let hasValues = options.usesValueFiles && catalog.keyspaceGroups.contains(group)
        guard !isCompacted && !hasValues || claim(Self.allOffsets, of: group, on: node) else {
            return false
        }
        lostSnapshots.append(group)
        return true
    }

    private func isFlushedEverywhere(_ group: GroupID, upTo end: Offset) -> Bool {
        !lostSnapshots.contains(group)
            && nodes.allSatisfy { segments(of: group, on: $0)?.endOffset ?? .zero >= end }
    }

    private func segments(of group: GroupID, on node: SimulatedNode) -> SegmentManifest? {
        node.shard(of: group)?.partitions.segments(of: group)
    }

    /// A running process has a snapshot's state in memory, and would write on to a file that is gone.
    private func damage(
        _ kind: FileKind,
        at path: String,
        on volume: SimulatedVolume,
        of node: SimulatedNode
    ) {
        let isSnapshot = kind == .snapshot || kind == .valueFile
        let kinds: [Damage] = [
            .flippedBit, .zeroedSector, .garbledSector, .truncatedFile, .lostFile,
        ]
        let damage = kind == .valueBlock ? .flippedBit : faultRandom.pick(kinds)
        if isSnapshot || damage == .truncatedFile || damage == .lostFile
            || faultRandom.happens(permille: 200)
        {
            host.crash(node, losesPower: false)
            host.start(node, after: 1_000_000)
        }
        let disk = volume.disk
        guard
            let offset = kind == .valueBlock
                ? disk.rot(path, in: 0..<4) : disk.suffer(damage, at: path)
        else { return }
        log("node \(node.id): \(path) is corrupted by \(damage) at byte \(offset)")
        mark(damage.mark)
        volume.corruptedPaths.append(path)
        if kind.isOfValues { return mark(.valueFileDamaged) }
        if !isSnapshot { volume.mayHaveCorruptRecords = true }
    }

    /// Reads all of a node's segments and value files, as the node itself may not have yet.
    private func damage(on node: SimulatedNode) -> Violation? {
        for group in catalog.fixedGroups + catalog.activeStreamGroups {
            guard let shard = node.process?.owner(of: group),
                shard.shard.status(group)?.isDamaged == false
            else { return Violation(.repair, "group \(group) on node \(node.id) is not restored") }
            guard let manifest = segments(of: group, on: node) else { continue }
            let disk = node.groupsDisk(on: shard.volume)
            let reader = SegmentReader(on: disk, in: "groups", of: group, manifest: manifest)
            for segment in manifest.segments where (try? reader.inspect(segment))?.isIntact != true
            {
                let place = "segment \(segment.baseOffset) of group \(group) on node \(node.id)"
                return Violation(.scrubbing, "\(place) is still damaged")
            }
        }
        return node.process?.shards.compactMap { $0.findValueDamage() }.first
    }
}
