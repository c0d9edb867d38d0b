internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import Synchronization

/// Copies the committed offsets of consumer groups, and the start offsets of share groups.
///
/// An offset on the target never moves past the copied records, nor while its group has members there.
/// It moves back only if it was rewound on the source, and nothing else has moved it on the target.
final class GroupOffsetCopier: Sendable {
    /// A group of the source.
    struct Group: Sendable, Hashable {
        let id: ByteSlice
        let isShareGroup: Bool

        /// Whether a group of this name has members on the target.
        let isActive: Bool

        var name: String { id.text }
    }

    typealias Offsets = [TopicPartition: GroupOffset]
    typealias Positions = [TopicPartition: CopyPosition]

    /// A group's offsets in the copied partitions that it consumes.
    struct Comparison: Sendable {
        var original: Offsets = [:]
        var present: Offsets = [:]

        /// The original offsets, translated for the target.
        var wanted: Offsets = [:]

        /// Partitions in which the group would skip records on the target.
        var ahead: [TopicPartition] = []

        var missing: Offsets { wanted.filter { $0.value.offset > present[$0.key]?.offset ?? -1 } }
    }

    private typealias Matches = [TopicPartition: (source: Int64, target: Int64)]

    private let source: any KafkaCluster
    private let target: any KafkaCluster
    private let filter: NameFilter

    /// The offsets of each group when both sides last agreed.
    private let matches = Mutex<[ByteSlice: Matches]>([:])

    init(source: any KafkaCluster, target: any KafkaCluster, filter: NameFilter) {
        self.source = source
        self.target = target
        self.filter = filter
    }

    /// The selected groups, by name.
    func groups() async throws -> [Group] {
        let own = [PartitionStatus.group, PartitionCheckpoint.group]
        let active = Set(
            try await target.groups.listAll().filter {
                !["", "Empty", "Dead"].contains($0.groupState)
            }
            .map(\.groupID)
        )
        let groups = try await source.groups.listAll().map {
            Group(
                id: $0.groupID,
                isShareGroup: $0.isShareGroup,
                isActive: active.contains($0.groupID)
            )
        }
        return Set(groups).filter { filter.matches($0.name) && !own.contains($0.name) }
            .sorted { $0.id < $1.id }
    }

    func compare(_ group: Group, _ positions: Positions) async throws -> Comparison {
        var result = Comparison(original: try await offsets(of: group, on: source, positions))
        guard !result.original.isEmpty else { return result }
        result.present = try await offsets(of: group, on: target, positions)
        func ahead(of original: Offsets) -> [TopicPartition] {
            result.present.compactMap { partition, present in
                guard let offset = original[partition]?.offset, offset >= 0 else { return nil }
                return positions[partition]?.skips(from: offset, at: present.offset) == true
                    ? partition : nil
            }
        }
        if !group.isActive, !ahead(of: result.original).isEmpty {
            // A newer commit may have been copied between the two reads.
            result.original = try await offsets(of: group, on: source, positions)
            result.ahead = ahead(of: result.original)
        }
        for (partition, committed) in result.original where committed.offset >= 0 {
            guard let offset = positions[partition]?.translate(committed.offset) else { continue }
            result.wanted[partition] = GroupOffset(offset: offset, metadata: committed.metadata)
        }
        return result
    }

    /// Copies all groups once; one that fails does not hold up the others.
    func copy(_ trackers: PartitionTrackers, _ monitor: MirrorMonitor) async throws {
        var known: Positions = [:]
        for tracker in trackers.all { known[tracker.partition] = tracker.state.position }
        guard !known.isEmpty else { return }
        let (positions, groups) = (known, try await self.groups())
        monitor.retain(Set(groups.map(\.name)), of: .group)
        let ids = Set(groups.map(\.id))
        matches.withLock { $0 = $0.filter { ids.contains($0.key) } }
        _ = try await groups.concurrentMap(limit: MirrorLimits.concurrentCallsMax) { [self] group in
            let subject = MirrorMonitor.Subject(.group, group.name)
            do {
                try await copy(group, positions, trackers)
                monitor.resolve(subject)
            } catch {
                monitor.report(error, of: subject)
            }
        }
    }

    private func copy(
        _ group: Group,
        _ positions: Positions,
        _ trackers: PartitionTrackers
    ) async throws {
        guard ByteSlice(group.name) == group.id else {
            throw MirrorError.blocked("its ID is not valid UTF-8")
        }
        let comparison = try await compare(group, positions)
        // A topic may have been promoted since.
        let isMirrored = { (partition: TopicPartition) in trackers[partition]?.state.position != nil
        }
        var changes = comparison.missing.filter { isMirrored($0.key) }
        guard !group.isActive else {
            if changes.isEmpty { return }
            throw MirrorError.blocked(
                "its offsets are not copied while it has members on the target"
            )
        }
        var matched = matches.withLock { $0[group.id] } ?? [:]
        for (partition, wanted) in comparison.wanted {
            guard let offset = comparison.original[partition]?.offset,
                let state = trackers[partition]?.state,
                let position = state.position
            else { continue }
            let present = comparison.present[partition]?.offset
            if let last = matched[partition], offset < last.source, present == last.target {
                // A source that was rolled back has earlier offsets too.
                try await SourceCheck(source: source, target: target).run(
                    partition,
                    of: state.original,
                    position
                )
                changes[partition] = wanted
            }
            if changes[partition] != nil || present == wanted.offset {
                matched[partition] = (offset, wanted.offset)
            }
        }
        var problems: [String] = []
        if !group.isShareGroup {
            try await target.commitOffsets(changes, group.name)
        } else if comparison.original.keys.contains(where: isMirrored) {
            problems = try await ShareGroupCopier(group.name, from: source, to: target).copy(
                startOffsets: changes.mapValues(\.offset)
            )
        }
        matches.withLock { [matched] in $0[group.id] = matched }
        guard problems.isEmpty else { throw MirrorError.blocked(problems.joined(separator: "; ")) }
    }

    /// A group's offsets in the copied partitions; -1 where a share group has not fetched yet.
    private func offsets(
        of group: Group,
        on client: any KafkaCluster,
        _ positions: Positions
    ) async throws -> Offsets {
        guard group.isShareGroup else {
            return try await client.groupOffsets(group.name).filter { positions[$0.key] != nil }
        }
        let starts = try await ShareGroupAdmin(client).startOffsets(of: group.name) {
            positions[$0] != nil
        }
        return starts.mapValues { GroupOffset(offset: $0) }
    }
}
