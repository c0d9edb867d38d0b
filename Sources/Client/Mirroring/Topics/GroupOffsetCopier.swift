internal import MartletBytes
internal import MartletClientCore
internal import MartletKafkaWire

/// Copies the committed offsets of consumer groups.
///
/// An offset on the target only moves forward, never past the copied records, and never while its group
/// has members there.
struct GroupOffsetCopier: Sendable {
    let source: KafkaClient
    let target: KafkaClient
    let filter: NameFilter

    /// The selected groups of the source, and whether each has members on the target.
    func groups() async throws -> [(name: String, isActive: Bool)] {
        let own = [PartitionStatus.group, PartitionCheckpoint.group]
        let active = Set(
            try await target.groups().filter { !["", "Empty", "Dead"].contains($0.groupState) }.map(
                \.groupID.text
            )
        )
        let names = Set(try await source.groups().map(\.groupID.text))
        return names.sorted().filter { filter.matches($0) && !own.contains($0) }.map {
            ($0, active.contains($0))
        }
    }

    /// The offsets that the target lacks.
    func missingOffsets(
        of group: String,
        _ positions: [TopicPartition: CopyPosition]
    ) async throws -> [TopicPartition: GroupOffset] {
        var wanted: [TopicPartition: GroupOffset] = [:]
        for (partition, committed) in try await source.groupOffsets(group) {
            guard let offset = positions[partition]?.translate(committed.offset) else { continue }
            wanted[partition] = GroupOffset(offset: offset, metadata: committed.metadata)
        }
        guard !wanted.isEmpty else { return [:] }
        let present = try await target.groupOffsets(group)
        return wanted.filter { $0.value.offset > present[$0.key]?.offset ?? -1 }
    }

    /// Copies all groups once; one that fails does not hold up the others.
    func copy(_ trackers: PartitionTrackers, _ monitor: MirrorMonitor) async throws {
        var known: [TopicPartition: CopyPosition] = [:]
        for tracker in trackers.all { known[tracker.partition] = tracker.state.position }
        guard !known.isEmpty else { return }
        let (positions, groups) = (known, try await self.groups())
        monitor.retain(Set(groups.map(\.name)), of: .group)
        _ = try await groups.concurrentMap(limit: Limits.concurrentCallsMax) { group in
            let subject = MirrorMonitor.Subject(.group, group.name)
            do {
                // A topic may have been promoted since.
                let missing = try await missingOffsets(of: group.name, positions).filter {
                    trackers[$0.key]?.state.position != nil
                }
                guard !group.isActive || missing.isEmpty else {
                    throw MirrorError.blocked(
                        "its offsets are not copied while it has members on the target"
                    )
                }
                try await target.commitOffsets(missing, group.name)
                monitor.resolve(subject)
            } catch {
                monitor.report(error, of: subject)
            }
        }
    }
}
