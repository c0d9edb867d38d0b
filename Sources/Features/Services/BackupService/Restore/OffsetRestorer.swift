internal import FoundationEssentials
internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel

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

    /// The end offsets of the filled partitions.
    private let ends: [TopicPartition: Int64]

    init(_ restorer: Restorer, _ topics: [BackupCatalog.Topic], ends: [TopicPartition: Int64] = [:])
    {
        self.restorer = restorer
        partitions = Dictionary(topics.map { ($0.name, $0.partitions) }) { first, _ in first }
        self.ends = ends
    }

    /// Whether a topic gets another name, which is usual while the original is being consumed.
    private var isCopy: Bool { restorer.request.topic != nil && restorer.request.newName != nil }

    /// The groups whose offsets `restore` would fail to write now.
    func conflicts(
        of tenant: BackupCatalog.Tenant,
        _ kafka: any KafkaCluster
    ) async throws -> [GroupConflict] {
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
    func restore(_ tenant: BackupCatalog.Tenant, in owner: TenantID) async throws -> Set<String> {
        let recordEnds: [TopicPartition: Int64] = try await recordEnds(for: tenant)
        let waiting = try await groups(of: tenant).concurrentMap(
            limit: BackupLimits.parallelSmallItems
        ) {
            (group, isShared) -> [String] in
            let id = ByteSlice([UInt8](group.id))
            let offsets = group.offsets.filter { partitions[$0.topic] != nil }.map {
                resumed($0, recordEnds)
            }
            guard !offsets.isEmpty else { return [] }
            let isRestored = try await restorer.report.attempt("group \(tenant.qualify(id.text))") {
                do {
                    // A session of its own lets the group share a sync with the others.
                    try await restorer.cluster.withStreams(in: owner) {
                        try await restore(offsets, of: id, isShared: isShared, $0)
                    }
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

    /// Where the records end in the partitions in which a group may lack only markers and aborted records.
    private func recordEnds(
        for tenant: BackupCatalog.Tenant
    ) async throws -> [TopicPartition: Int64] {
        var wanted: [(id: TopicPartition, partition: BackupCatalog.Partition)] = []
        var seen: Set<TopicPartition> = []
        for stored in groups(of: tenant).lazy.flatMap(\.group.offsets) {
            let id = TopicPartition(stored.topic, stored.partition)
            guard ends[id] != nil, let partition = partitions[id.topic]?[Int(id.index)],
                stored.offset < partition.end, partition.mayHaveNoRecords(from: stored.offset),
                seen.insert(id).inserted
            else { continue }
            wanted.append((id, partition))
        }
        let found: [Int64] = try await wanted.concurrentMap(limit: restorer.reader.transfers) {
            // A wrong lag is no reason to give up the restored records.
            (try? await $0.partition.recordEnd(reading: restorer.reader)) ?? $0.partition.end
        }
        return Dictionary(uniqueKeysWithValues: zip(wanted.map(\.id), found))
    }

    /// A group that had read everything continues after the skipped offsets, so that it shows no lag.
    private func resumed(
        _ stored: BackupCatalog.GroupOffset,
        _ recordEnds: [TopicPartition: Int64]
    ) -> BackupCatalog.GroupOffset {
        let id = TopicPartition(stored.topic, stored.partition)
        guard let end = ends[id], let partition = partitions[id.topic]?[Int(id.index)],
            stored.offset >= recordEnds[id] ?? partition.end
        else { return stored }
        var moved = stored
        moved.offset = end
        return moved
    }

    private func restore(
        _ offsets: [BackupCatalog.GroupOffset],
        of id: ByteSlice,
        isShared: Bool,
        _ kafka: any KafkaCluster
    ) async throws {
        for start in stride(from: 0, to: offsets.count, by: Self.offsetsPerCommit) {
            let part = offsets[start...].prefix(Self.offsetsPerCommit)
            try await restorer.cluster.retrying {
                if isShared {
                    try await reset(part, of: id, kafka)
                } else {
                    try await commit(part, of: id, kafka)
                }
            }
        }
    }

    private func commit(
        _ part: ArraySlice<BackupCatalog.GroupOffset>,
        of id: ByteSlice,
        _ kafka: any KafkaCluster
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

    private func reset(
        _ part: ArraySlice<BackupCatalog.GroupOffset>,
        of id: ByteSlice,
        _ kafka: any KafkaCluster
    ) async throws {
        let offsets = part.filter { ends[TopicPartition($0.topic, $0.partition)] != nil }.map {
            CommittedOffset(topic: $0.topic, partition: $0.partition, offset: $0.offset)
        }
        guard !offsets.isEmpty else { return }
        try await ShareGroupAdmin(kafka).reset(id: id, to: offsets)
    }
}
