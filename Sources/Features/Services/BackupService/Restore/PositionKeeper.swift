internal import FoundationEssentials
internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel

/// Carries the positions that a backup lacks from a tenant's former topics to the restored ones.
///
/// Without one, a consumer that starts at the latest offset would miss what is produced before it resumes.
struct PositionKeeper: Sendable {
    typealias Position = KeptPositions.Position

    private struct Place: Hashable {
        let group: Data
        let partition: TopicPartition

        init(_ position: Position) {
            group = position.group
            partition = TopicPartition(position.offset.topic, position.offset.partition)
        }
    }

    /// About 20,000 positions, which every node holds in memory.
    private static let savedBytesMax = 2 << 20

    /// The least that a saved position takes besides its group's ID and its metadata.
    private static let positionBytesMin = 64

    /// A mirror's groups hold its state of the former topic, instead of positions in it.
    private static let mirrorPrefix = "martlet-mirror-"

    private let restorer: Restorer
    private let tenant: BackupCatalog.Tenant
    private let image: MetadataImage

    /// The restored partitions, by topic.
    private let partitions: [String: [BackupCatalog.Partition]]

    /// The backup's offsets, by group.
    private let backedUp: [Data: [BackupCatalog.GroupOffset]]

    init(_ restorer: Restorer, _ tenant: BackupCatalog.Tenant, in image: MetadataImage) {
        self.restorer = restorer
        self.tenant = tenant
        self.image = image
        partitions = Dictionary(tenant.topics.map { ($0.name, $0.partitions) }) { $1 }
        let groups = tenant.groups + (tenant.shareGroups ?? [])
        backedUp = Dictionary(groups.map { ($0.id, $0.offsets) }) { $0 + $1 }
    }

    /// The positions in restored partitions for which the backup has no offset.
    ///
    /// Those in a live topic come first, then those that unfinished jobs have saved, and then the trash's.
    func find(_ kafka: any KafkaCluster) async throws -> [Position] {
        guard let owner = image.tenancy[name: tenant.name] else { return [] }
        // The name under which the coordinators list each topic's predecessor.
        var predecessors: [String: String] = [:]
        for item in image.trash.items(of: owner) where item.deletion.kind == .topic {
            let name = TenantName.localName(of: item.deletion.name)
            if partitions[name] != nil {
                predecessors[name] = TenantName.localName(of: item.storedName)
            }
        }
        for topic in tenant.topics
        where image.topics[key: tenant.qualify(topic.name)]?.isUnfinished == false {
            predecessors[topic.name] = topic.name
        }
        let names = tenant.topics.compactMap { topic in
            predecessors[topic.name].map { ($0, topic.name) }
        }
        let current = try await positions(in: Dictionary(names) { $1 }, kafka)
        let saved: [Position] = RestoreRecord.all(in: image.clusterSettings).reversed().flatMap {
            KeptPositions(of: $0.job, in: image).tenants[tenant.name] ?? []
        }
        let lacked = Set(
            Dictionary(grouping: saved, by: \.group).values.flatMap(lacking).map(Place.init)
        )
        let isLive = { (position: Position) in
            predecessors[position.offset.topic] == position.offset.topic
        }
        var known: Set<Place> = []
        let candidates: [Position] =
            current.filter(isLive) + saved.filter { lacked.contains(Place($0)) }
            + current.filter { !isLive($0) }
        return candidates.filter { known.insert(Place($0)).inserted }
    }

    /// Stores the result of `find` for later attempts, beside the positions in the job's other topics.
    ///
    /// A dry run only checks that they fit.
    func save(_ positions: [Position]) async throws {
        guard !positions.isEmpty else { return }
        var kept = KeptPositions(of: restorer.record.job, in: image)
        let others = (kept.tenants[tenant.name] ?? []).filter { partitions[$0.offset.topic] == nil }
        kept.tenants[tenant.name] = others + positions
        let value = try kept.settingValue()
        guard value.utf8.count <= Self.savedBytesMax else {
            throw CLIError(
                failure: "its topics were left as they are",
                cause: "the group offsets that the backup lacks exceed \(Self.savedBytesMax) bytes",
                fix: "delete unused groups"
                    + (tenant.topics.count > 1
                        ? ", or restore one topic at a time with --topic" : "")
            )
        }
        guard !restorer.isDryRun else { return }
        try await restorer.cluster.setHidden(
            KeptPositions.settingName(of: restorer.record.job),
            to: value,
            check: restorer.checkOwnership
        )
    }

    /// The backup's tenant, whose groups also have these positions, moved into the restored offsets.
    func contents(with positions: [Position]) -> BackupCatalog.Tenant {
        func merged(_ saved: [BackupCatalog.Group], isShared: Bool) -> [BackupCatalog.Group] {
            var groups = saved
            var indices = Dictionary(zip(saved.map(\.id), saved.indices)) { $1 }
            for position in positions where position.isShared == isShared {
                guard let partition = partition(of: position.offset) else { continue }
                var offset = position.offset
                offset.offset = min(max(offset.offset, partition.start), partition.end)
                let index = indices[position.group] ?? groups.count
                if index == groups.count {
                    indices[position.group] = index
                    groups.append(BackupCatalog.Group(id: position.group, offsets: []))
                }
                groups[index].offsets.append(offset)
            }
            return groups
        }
        var result = tenant
        result.groups = merged(tenant.groups, isShared: false)
        result.shareGroups = merged(tenant.shareGroups ?? [], isShared: true)
        return result
    }

    /// Names the groups, since they do not repeat what they did with the restored records.
    func report(_ positions: [Position]) {
        let names = Set(positions.map { tenant.qualify(String(decoding: $0.group, as: UTF8.self)) })
        guard !names.isEmpty else { return }
        restorer.job.note(
            "these groups do not go back where the backup has no offset of theirs: "
                + names.sorted().abridged()
        )
    }

    /// Nil for another topic, and for a partition that was added after the backup.
    private func partition(of offset: BackupCatalog.GroupOffset) -> BackupCatalog.Partition? {
        partitions[offset.topic]?.dropFirst(Int(offset.partition)).first
    }

    /// Those of one group's positions in restored partitions for which the backup has no offset.
    private func lacking(_ positions: [Position]) -> [Position] {
        let stored = positions.first.flatMap { backedUp[$0.group] } ?? []
        let known = Set(stored.map { TopicPartition($0.topic, $0.partition) })
        return positions.filter {
            partition(of: $0.offset) != nil && !known.contains(Place($0).partition)
        }
    }

    /// The positions in these topics that the backup lacks, under the names that the topics map to.
    ///
    /// It ends early with more than `save` accepts, since all offsets together can take much of the memory.
    private func positions(
        in topics: [String: String],
        _ kafka: any KafkaCluster
    ) async throws -> [Position] {
        guard !topics.isEmpty else { return [] }
        let (cluster, width) = (restorer.cluster, BackupLimits.parallelSmallItems)
        var groups = try await cluster.retrying { try await kafka.groups.listAll() }
            .filter { !$0.groupID.text.hasPrefix(Self.mirrorPrefix) }[...]
        var (found, byteCount) = ([Position](), 0)
        while !groups.isEmpty, byteCount <= Self.savedBytesMax {
            let lists = try await groups.prefix(width).concurrentMap(limit: width) {
                (group) -> [Position] in
                let all = try await cluster.retrying { try await Self.offsets(of: group, kafka) }
                let id = Data(group.groupID.array)
                return lacking(
                    all.compactMap { (offset) -> Position? in
                        guard let name = topics[offset.topic], offset.offset >= 0 else {
                            return nil
                        }
                        var position = Position(
                            group: id,
                            isShared: group.isShareGroup,
                            offset: offset
                        )
                        position.offset.topic = name
                        return position
                    }
                )
            }
            groups = groups.dropFirst(width)
            for position in lists.joined() where byteCount <= Self.savedBytesMax {
                found.append(position)
                byteCount +=
                    Self.positionBytesMin + position.group.count + position.offset.metadata.count
            }
        }
        return found
    }

    private static func offsets(
        of group: ListGroupsResponse.Group,
        _ kafka: any KafkaCluster
    ) async throws -> [BackupCatalog.GroupOffset] {
        let id = group.groupID
        let coordinator = try await kafka.locateCoordinator(ofID: id)
        guard group.isShareGroup else {
            return try await kafka.groups.offsets(ofGroup: id, at: coordinator).flatMap { topic in
                topic.partitions.map {
                    BackupCatalog.GroupOffset(
                        topic: topic.name.text,
                        partition: $0.index,
                        offset: $0.committedOffset,
                        metadata: Data($0.metadata?.array ?? [])
                    )
                }
            }
        }
        let response: DescribeShareGroupOffsetsResponse = try await kafka.call(
            DescribeShareGroupOffsetsRequest(groups: [.init(groupID: id, topics: nil)]),
            at: coordinator
        )
        for answer in response.groups {
            try answer.errorCode.check(answer.errorMessage, about: "share group '\(id)'")
        }
        return response.groups.flatMap(\.topics).flatMap { topic in
            topic.partitions.map {
                BackupCatalog.GroupOffset(
                    topic: topic.name.text,
                    partition: $0.index,
                    // An offline partition must be replaceable, so its queues get all records again.
                    offset: $0.errorCode == KafkaErrorCode.none ? $0.startOffset : 0,
                    metadata: Data()
                )
            }
        }
    }
}
