internal import MartletBytes
internal import MartletClientCore
internal import MartletKafkaWire

/// Copies the committed offsets of consumer groups, and the start offsets of share groups.
///
/// An offset on the target only moves forward, never past the copied records, and never while its group
/// has members there.
struct GroupOffsetCopier: Sendable {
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

    let source: KafkaClient
    let target: KafkaClient
    let filter: NameFilter

    /// The selected groups, by name.
    func groups() async throws -> [Group] {
        let own = [PartitionStatus.group, PartitionCheckpoint.group]
        let active = Set(
            try await target.allGroups().filter { !["", "Empty", "Dead"].contains($0.groupState) }
                .map(\.groupID)
        )
        let groups = try await source.allGroups().map {
            Group(
                id: $0.groupID,
                isShareGroup: $0.isShareGroup,
                isActive: active.contains($0.groupID)
            )
        }
        return Set(groups).filter { filter.matches($0.name) && !own.contains($0.name) }
            .sorted { $0.id < $1.id }
    }

    /// The copied partitions that a group consumes, and the offsets in them that the target lacks.
    func compare(
        _ group: Group,
        _ positions: Positions
    ) async throws -> (consumed: [TopicPartition], missing: Offsets) {
        let original = try await offsets(of: group, on: source, positions)
        guard !original.isEmpty else { return ([], [:]) }
        let present = try await offsets(of: group, on: target, positions)
        var missing: Offsets = [:]
        for (partition, committed) in original where committed.offset >= 0 {
            guard let offset = positions[partition]?.translate(committed.offset),
                offset > present[partition]?.offset ?? -1
            else { continue }
            missing[partition] = GroupOffset(offset: offset, metadata: committed.metadata)
        }
        return (Array(original.keys), missing)
    }

    /// Copies all groups once; one that fails does not hold up the others.
    func copy(_ trackers: PartitionTrackers, _ monitor: MirrorMonitor) async throws {
        var known: Positions = [:]
        for tracker in trackers.all { known[tracker.partition] = tracker.state.position }
        guard !known.isEmpty else { return }
        let (positions, groups) = (known, try await self.groups())
        monitor.retain(Set(groups.map(\.name)), of: .group)
        _ = try await groups.concurrentMap(limit: Limits.concurrentCallsMax) { group in
            let subject = MirrorMonitor.Subject(.group, group.name)
            do {
                // A topic may have been promoted since.
                try await copy(group, positions) { trackers[$0]?.state.position != nil }
                monitor.resolve(subject)
            } catch {
                monitor.report(error, of: subject)
            }
        }
    }

    private func copy(
        _ group: Group,
        _ positions: Positions,
        isMirrored: (TopicPartition) -> Bool
    ) async throws {
        guard ByteSlice(group.name) == group.id else {
            throw MirrorError.blocked("its ID is not valid UTF-8")
        }
        let comparison = try await compare(group, positions)
        let missing = comparison.missing.filter { isMirrored($0.key) }
        guard !group.isActive || missing.isEmpty else {
            throw MirrorError.blocked(
                "its offsets are not copied while it has members on the target"
            )
        }
        guard group.isShareGroup else { return try await target.commitOffsets(missing, group.name) }
        guard !group.isActive, comparison.consumed.contains(where: isMirrored) else { return }
        try await ShareGroupCopier(group.name, from: source, to: target)
            .copy(startOffsets: missing.mapValues(\.offset))
    }

    /// A group's offsets in the copied partitions; -1 where a share group has not fetched yet.
    private func offsets(
        of group: Group,
        on client: KafkaClient,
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
