internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// The conditions that follow from the metadata: copied on the home shard, and evaluated on a worker.
struct ClusterConditions: Sendable {
    private static let storageWarningShare = 0.9
    private static let replicasWarningShare = 0.8

    private let node: NodeID
    private let image: MetadataImage
    private let down: [NodeID]
    private let defaults: TopicSettings
    private var storage: [(tenant: String, bytes: Double, quota: Double)] = []

    /// The partitions that lack a replica, of the topics that may need more than a majority.
    private var lagging: [(topic: TopicRecord, partition: ReplicatedGroup, inSync: Int)] = []

    private let own: TenantReplication?

    init(_ context: FrontContext, _ image: MetadataImage, for tenant: TenantID?) {
        let shard = context.shard
        (node, self.image, down) = (shard.node, image, shard.downMembers)
        defaults = ClusterSettings(image.clusterSettings).topicDefaults
        own = tenant.flatMap { image.tenancy[$0] }.map { TenantReplication(of: $0, shard, image) }
        for tenant in image.tenancy.tenants {
            guard let quota = tenant.quotas[.storageBytes] else { continue }
            let bytes = context.quotas.storageBytes(of: tenant.id)
            storage.append((tenant.name, Double(bytes), Double(quota)))
        }
        for topic in image.topics where !topic.isDeleted {
            let minimum = topic.setting("min.insync.replicas").flatMap { Int($0) }
            guard minimum ?? defaults.minInSyncReplicas > 2 else { continue }
            for partition in topic.partitions {
                let count = shard.inSyncReplicas(of: partition).count
                if count < partition.replicas.count { lagging.append((topic, partition, count)) }
            }
        }
    }

    var all: [Condition] {
        let lists = [storageQuotas, minISR, restores, moves, replicaLimit, addresses]
        return lists.flatMap(\.self) + (own?.conditions ?? [])
    }

    private var storageQuotas: [Condition] {
        storage.filter { $0.bytes > Self.storageWarningShare * $0.quota }.map {
            tenant,
            bytes,
            quota in
            let usage = "\(Format.bytes(bytes)) stored, with a quota of \(Format.bytes(quota))"
            return Condition(
                .storageQuotas,
                bytes >= quota ? .critical : .warning,
                bytes >= quota ? "writes are rejected: \(usage)" : usage,
                fix: "trim or delete topics, compact keyspaces, or as a cluster admin run "
                    + "'martlet quota set --tenant \(tenant) storage=SIZE'"
            ).about("storage", of: tenant)
        }
    }

    private var minISR: [Condition] {
        var reported: Set<String> = []
        return lagging.compactMap { topic, partition, inSync in
            guard !reported.contains(topic.name),
                let required = TopicSettings(topic.settings, defaults: defaults)
                    .replicasAboveMajority(of: partition), inSync < required
            else { return nil }
            reported.insert(topic.name)
            let name = TenantName.localName(of: topic.name)
            return Condition(
                .minISR,
                .critical,
                "topic \(name) rejects acks=all: \(inSync) of \(required) required replicas in sync",
                fix: "run 'martlet topic set \(name) min.insync.replicas=2' to require only a "
                    + "majority, unless the missing nodes can be started"
            ).about(stored: topic.name)
        }
    }

    private var restores: [Condition] {
        image.topics.filter { $0.importer == .restore && !$0.isDeleted }.map { topic in
            Condition(
                .backups,
                .warning,
                "topic \(TenantName.localName(of: topic.name)) is read-only until it is restored",
                fix: "wait for the restore, or repeat it; see docs/operations/restore.md"
            ).about(stored: topic.name)
        }
    }

    private var moves: [Condition] {
        let stalled = image.placedGroups.map { image.nodesStalling($0, down: down) }
            .filter { !$0.isEmpty }
        guard !stalled.isEmpty else { return [] }
        let names = Set(stalled.joined()).map { ClusterNames(image: image)[$0] }.sorted()
            .abridged(to: Format.namedMax)
        let finding = "\(Format.count(stalled.count, "move")) cannot continue without \(names)"
        let fix = "start or replace \(names); see 'martlet cluster moves'"
        return [Condition(.moves, .warning, finding, fix: fix).about("moves")]
    }

    private var replicaLimit: [Condition] {
        let count = image.replicaCount(on: node)
        guard let capacity = image.node(node)?.replicaCapacity,
            Double(count) > Self.replicasWarningShare * Double(capacity)
        else { return [] }
        let amount = count > capacity ? "more replicas than" : "most of the replicas that"
        let finding = "it holds \(amount) its memory budget has room for: \(count) of \(capacity)"
        let fix = "add memory or nodes, or delete and purge topics; see docs/operations/memory.md"
        return [Condition(.replicaLimit, .warning, finding, fix: fix)]
    }

    /// Without topics, every machine may keep the default listener on its loopback address.
    private var addresses: [Condition] {
        guard image.topics.contains(where: { !SystemTopic.isReserved($0.name) }),
            let endpoints = image.node(node)?.advertisedKafkaEndpoints
        else { return [] }
        if endpoints.isEmpty {
            let finding = "the cluster has topics, but this node has no Kafka listener"
            return [Condition(.addresses, .warning, finding, fix: "restart it with --kafka")]
        }
        let records = image.members.compactMap { image.node($0.id) }
        let shared = endpoints.compactMap { endpoint -> Condition? in
            let names = records.filter { $0.advertisedKafkaEndpoints.contains(endpoint) }.map(
                \.name
            )
            guard names.count > 1 else { return nil }
            return Condition(
                .addresses,
                .critical,
                names.sorted().abridged(to: Format.namedMax)
                    + " advertise the same Kafka address \(endpoint.address)",
                fix: "restart each with its own --kafka-advertised"
            ).about(endpoint.address)
        }
        // If all nodes have one, loopback addresses may be ports that one machine publishes.
        let remote = records.filter {
            !$0.advertisedKafkaEndpoints.isEmpty
                && !$0.advertisedKafkaEndpoints.contains(where: \.isLoopback)
        }
        guard endpoints.allSatisfy(\.isLoopback), !remote.isEmpty else { return shared }
        let addresses = endpoints.map(\.address).abridged(to: Format.namedMax)
        let finding =
            "unlike \(remote.map(\.name).sorted().abridged(to: Format.namedMax)), "
            + "it advertises Kafka only on \(addresses), which other machines cannot reach"
        let fix = "restart it with a --kafka and --kafka-advertised that clients can reach"
        return shared + [Condition(.addresses, .warning, finding, fix: fix)]
    }
}

extension KafkaEndpoint {
    fileprivate var isLoopback: Bool { Address(address)?.isLoopback == true }
}

extension TopicRecord {
    enum Importer { case restore, mirror }

    /// What fills the topic while it is read-only.
    var importer: Importer? {
        guard let source = setting(TopicSettingDefinition.importSource.name), !source.isEmpty else {
            return nil
        }
        return source.hasPrefix("backup:") || source.hasPrefix("tiered:") ? .restore : .mirror
    }
}
