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
    private let kafka: KafkaClient

    init(_ restorer: Restorer, _ topics: [BackupCatalog.Topic], _ kafka: KafkaClient) {
        self.restorer = restorer
        partitions = Dictionary(topics.map { ($0.name, $0.partitions) }) { first, _ in first }
        self.kafka = kafka
    }

    /// Whether a topic gets another name, which is usual while the original is being consumed.
    private var isCopy: Bool { restorer.request.topic != nil && restorer.request.newName != nil }

    /// For each topic, a group whose members would prevent the restore of its offsets.
    func activeGroups(of tenant: BackupCatalog.Tenant) async throws -> [String: ByteSlice] {
        guard !isCopy else { return [:] }
        let listed = try await restorer.cluster.retrying { try await kafka.allGroups() }
        let active = Set(
            listed.filter { !["Empty", "Dead"].contains($0.groupState) }.map(\.groupID)
        )
        var found: [String: ByteSlice] = [:]
        for group in tenant.groups + (tenant.shareGroups ?? []) {
            let id = ByteSlice([UInt8](group.id))
            guard active.contains(id) else { continue }
            for offset in group.offsets { found[offset.topic] = id }
        }
        return found
    }

    /// Returns the topics that lack offsets; they must stay unfinished, or a repeat would skip them.
    func restore(_ tenant: BackupCatalog.Tenant) async throws -> Set<String> {
        let groups =
            tenant.groups.map { ($0, false) } + (tenant.shareGroups ?? []).map { ($0, true) }
        let waiting = try await groups.concurrentMap(limit: BackupLimits.parallelTransfers) {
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
                    throw BackupError(
                        failure: "its offsets cannot be restored",
                        cause: "the group has members",
                        fix: "stop its consumers"
                    )
                } catch KafkaClientError.refused(.groupIDNotFound, _) {
                    throw BackupError(
                        failure: "its offsets cannot be restored",
                        cause: "a \(isShared ? "consumer" : "share") group has its ID",
                        fix: "delete that with 'martlet \(isShared ? "group" : "queue") delete'"
                    )
                }
            }
            return isRestored ? [] : offsets.map(\.topic)
        }
        let topics = Set(waiting.joined())
        if !topics.isEmpty {
            restorer.job.note(
                "to open a topic without the offsets that failed, run "
                    + "'martlet mirror promote --topics NAME --force'"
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
        let offsets = Dictionary(grouping: part, by: \.topic)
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
        try await kafka.commit(topics: offsets, ofGroup: id)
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
