internal import FoundationEssentials
internal import MartletBackup
internal import MartletController
internal import MartletModel
internal import MartletStreams

/// Enters the positions of consumer groups and share groups at a cut in a catalog that has their topics.
///
/// It reads one coordinator at a time, since together they can take a quarter of a node's memory.
struct GroupsCopier {
    /// A tenant's place in the catalog, and the topics that it has there.
    private struct Owner {
        let index: Int
        let records: [TopicRecord]

        /// By their keys in coordinators: a topic in the trash may have left its offsets under a live one's name.
        let topics: [String: BackupCatalog.Topic]
    }

    private let cut: ClusterCut
    private var owners: [TenantID: Owner] = [:]
    private var shareGroups: Set<ByteSlice> = []

    init(at cut: ClusterCut, for catalog: BackupCatalog) {
        self.cut = cut
        for (index, tenant) in cut.image.tenancy.tenants.enumerated() {
            let copies = catalog.tenants[index].topics
            guard !copies.isEmpty else { continue }
            let ids = Set(copies.map(\.id))
            let records = cut.image.topics(of: tenant).filter { ids.contains($0.id.text) }
            let topics = Dictionary(zip(records.map(\.coordinatorKey), copies)) { $1 }
            owners[tenant.id] = Owner(index: index, records: records, topics: topics)
        }
    }

    /// Adds the offsets of a coordinator's groups, with those of the transactions whose commit was decided.
    ///
    /// Such a transaction has been acknowledged, although some of its markers come after the cut.
    ///
    /// - Throws: `Interference` if the coordinator's state is lost.
    mutating func copy(_ coordinator: GroupID, into catalog: inout BackupCatalog) async throws {
        guard !owners.isEmpty else { return }
        var state = try await cut.session.state(ofCoordinator: coordinator)
        shareGroups.formUnion(state.shareGroupIDs)
        for stored in state.groupIDs {
            let tenant = TenantID(owning: stored)
            guard let owner = owners[tenant], let id = tenant.localID(of: stored) else { continue }
            for producer in state.group(stored)?.pendingProducers ?? [] {
                guard let marker = cut.decisions[producer]?.marker else { continue }
                state.apply(.endOffsets(group: stored, marker), at: state.time)
            }
            let offsets = state.group(stored)?.offsets.sorted.compactMap { Self.copy($0, owner) }
            guard let offsets, !offsets.isEmpty else { continue }
            catalog.tenants[owner.index].groups.append(
                BackupCatalog.Group(id: Data(id.array), offsets: offsets)
            )
        }
    }

    /// Adds the share groups that the copied coordinators have.
    func finish(_ catalog: inout BackupCatalog) {
        for (tenant, owner) in owners {
            catalog.tenants[owner.index].shareGroups = shareGroups(of: tenant, in: owner.records)
        }
    }

    private static func copy(_ placed: PlacedOffset, _ owner: Owner) -> BackupCatalog.GroupOffset? {
        let (index, committed) = (placed.place.partition, placed.offset)
        guard let topic = owner.topics[placed.place.topic.text], committed.offset >= .zero,
            topic.partitions.indices.contains(Int(index))
        else { return nil }
        return BackupCatalog.GroupOffset(
            topic: topic.name,
            partition: index,
            // A client can commit any number.
            offset: min(committed.offset.number, topic.partitions[Int(index)].end),
            metadata: Data(committed.metadata.array)
        )
    }

    /// Nil if there are none.
    private func shareGroups(
        of tenant: TenantID,
        in topics: [TopicRecord]
    ) -> [BackupCatalog.Group]? {
        var offsets: [ByteSlice: [BackupCatalog.GroupOffset]] = [:]
        for topic in topics {
            for (index, partition) in topic.partitions.enumerated() {
                for (stored, start) in cut.partitions[partition.group]?.shareOffsets ?? [] {
                    // A topic that returns from the trash has the progress of groups deleted meanwhile.
                    guard shareGroups.contains(stored), let id = tenant.localID(of: stored)
                    else { continue }
                    offsets[id, default: []].append(
                        BackupCatalog.GroupOffset(
                            topic: TenantName.localName(of: topic.name),
                            partition: Int32(index),
                            offset: start,
                            metadata: Data()
                        )
                    )
                }
            }
        }
        guard !offsets.isEmpty else { return nil }
        return offsets.sorted { $0.key < $1.key }.map {
            BackupCatalog.Group(id: Data($0.key.array), offsets: $0.value)
        }
    }
}
