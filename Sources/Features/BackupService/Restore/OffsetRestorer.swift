internal import FoundationEssentials
internal import MartletBackup
internal import MartletBytes
internal import MartletClientCore
internal import MartletKafkaWire

/// Restores the positions of consumer groups and share groups in some of a tenant's topics.
struct OffsetRestorer: Sendable {
    /// Offsets in one request, which fits a log entry even if each has the longest metadata.
    private static let offsetsPerCommit = 1_000

    /// The errors of a group that has members.
    private static let inUse: [KafkaErrorCode] = [
        .unknownMemberID, .illegalGeneration, .rebalanceInProgress, .nonEmptyGroup,
    ]

    private let restorer: Restorer
    private let partitions: [String: [BackupCatalog.Partition]]
    private let kafka: any KafkaCluster

    init(_ restorer: Restorer, _ topics: [BackupCatalog.Topic], _ kafka: any KafkaCluster) {
        self.restorer = restorer
        partitions = Dictionary(topics.map { ($0.name, $0.partitions) }) { first, _ in first }
        self.kafka = kafka
    }

    /// Whether a topic gets another name, which is usual while the original is being consumed.
    private var isCopy: Bool { restorer.request.topic != nil && restorer.request.newName != nil }

    /// The groups whose offsets `restore` would fail to write now.
    func conflicts(of tenant: BackupCatalog.Tenant) async throws -> [GroupConflict] {
        let wanted = groups(of: tenant).filter {
            $0.group.offsets.contains { partitions[$0.topic] != nil }
        }
        guard !wanted.isEmpty else { return [] }
        let listed = try await restorer.cluster.retrying { try await kafka.groups.listAll() }
        let existing = Dictionary(listed.map { ($0.groupID, $0) }) { first, _ in first }
        return wanted.compactMap { group, isShared in
            let id = ByteSlice([UInt8](group.id))
            guard let found = existing[id], found.groupState != "Dead" else { return nil }
            let topics = Set(group.offsets.map(\.topic))
            if found.isShareGroup != isShared {
                return GroupConflict(id: id, topics: topics, reason: .otherType(isShared: isShared))
            }
            return isCopy || found.groupState == "Empty"
                ? nil : GroupConflict(id: id, topics: topics, reason: .members)
        }
    }

    private func groups(
        of tenant: BackupCatalog.Tenant
    ) -> [(group: BackupCatalog.Group, isShared: Bool)] {
        tenant.groups.map { ($0, false) } + (tenant.shareGroups ?? []).map { ($0, true) }
    }

    /// Returns the topics that lack offsets; they must stay unfinished, or a repeat would skip them.
    func restore(_ tenant: BackupCatalog.Tenant) async throws -> Set<String> {
        let waiting = try await groups(of: tenant).concurrentMap(
            limit: BackupLimits.parallelTransfers
        ) {
            (group, isShared) -> [String] in
            let id = ByteSlice([UInt8](group.id))
            let offsets = group.offsets.filter { partitions[$0.topic] != nil }
            let isRestored = try await restorer.report.attempt("group \(tenant.qualify(id.text))") {
                do {
                    try await restore(offsets, of: id, isShared: isShared)
                } catch KafkaClientError.refused(let code, _) where Self.inUse.contains(code) {
                    if isCopy {
                        return restorer.job.note("group \(id) has members, so it got no offsets")
                    }
                    throw GroupConflict.Reason.members.error()
                } catch KafkaClientError.refused(.groupIDNotFound, _) {
                    throw GroupConflict.Reason.otherType(isShared: isShared).error()
                }
            }
            return isRestored ? [] : offsets.map(\.topic)
        }
        let topics = Set(waiting.joined())
        if !topics.isEmpty {
            restorer.job.note(
                "to open a topic without the offsets that failed, run "
                    + "'martlet mirror promote --topics NAME --accept incomplete-copy'"
            )
        }
        return topics
    }

    private func restore(
        _ offsets: [BackupCatalog.GroupOffset],
        of id: ByteSlice,
        isShared: Bool
    ) async throws {
        for start in stride(from: 0, to: offsets.count, by: Self.offsetsPerCommit) {
            let part = offsets[start...].prefix(Self.offsetsPerCommit)
            try await restorer.cluster.retrying {
                if isShared {
                    try await reset(part, of: id)
                } else {
                    try await commit(part, of: id)
                }
            }
        }
    }

    private func commit(
        _ part: ArraySlice<BackupCatalog.GroupOffset>,
        of id: ByteSlice
    ) async throws {
        let offsets = Dictionary(grouping: part, by: \.topic).sorted { $0.key < $1.key }
            .map { name, offsets in
                OffsetCommitRequest.Topic(
                    name: ByteSlice(name),
                    partitions: offsets.map {
                        OffsetCommitRequest.Partition(
                            index: $0.partition,
                            committedOffset: $0.offset,
                            committedMetadata: ByteSlice([UInt8]($0.metadata))
                        )
                    }
                )
            }
        try await kafka.groups.commit(topics: offsets, ofGroup: id)
    }

    /// No start offset is set past the restored records.
    private func reset(_ part: ArraySlice<BackupCatalog.GroupOffset>, of id: ByteSlice) async throws
    {
        let offsets = part.compactMap { (stored) -> CommittedOffset? in
            guard let restored = partitions[stored.topic],
                restored.indices.contains(Int(stored.partition))
            else { return nil }
            let offset = min(stored.offset, restored[Int(stored.partition)].end)
            return CommittedOffset(topic: stored.topic, partition: stored.partition, offset: offset)
        }
        guard !offsets.isEmpty else { return }
        try await ShareGroupAdmin(kafka).reset(id: id, to: offsets)
    }
}
