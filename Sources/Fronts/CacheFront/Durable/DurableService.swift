internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// The partitions of durable prefixes that one shard leads, each with its `PartitionLeader`.
final class DurableService {
    private struct Name: Hashable {
        let tenant: TenantID
        let partition: DurablePartition
    }

    private static let surveyNanoseconds: UInt64 = 1_000_000_000

    /// Nil until the shard has forwarded a batch.
    var forwarder: Forwarder?

    private let host: PartitionHost
    private var leaders: [GroupID: PartitionLeader] = [:]

    /// The groups that batches have named under one version of the metadata.
    private var groups: (version: UInt64, byName: [Name: GroupID]) = (0, [:])

    /// The partitions whose groups belong to this shard, as of a version of the metadata.
    private var survey: (version: UInt64, due: Instant, partitions: [(GroupID, Name)]) = (
        0, .zero, []
    )

    private var shard: Shard { host.context.shard }

    init(_ context: FrontContext, node: CacheNode, router: Router<CacheFront>) {
        host = PartitionHost(context, node: node, router: router)
    }

    var traffic: TrafficTable { host.traffic }
    var threads: RoundThreads { host.threads }

    /// Nil if the batch's partition does not exist, as far as this shard knows.
    func group(of batch: Batch) -> GroupID? {
        guard let partition = batch.durable?.partition else { return nil }
        if groups.version != shard.metadataVersion { groups = (shard.metadataVersion, [:]) }
        let name = Name(tenant: batch.tenant, partition: partition)
        if let group = groups.byName[name] { return group }
        guard let image = shard.metadata, let tenant = image.tenancy[name.tenant] else {
            return nil
        }
        groups.byName[name] = image.keyspace(named: tenant.qualify(partition.keyspaceName))?.group
        return groups.byName[name]
    }

    func submit(_ batch: Batch, to group: GroupID, _ completion: @escaping (BatchResult) -> Void) {
        guard let job = PartitionRound.Job(batch), let partition = batch.durable?.partition else {
            return completion(.rejected)
        }
        leader(of: group, Name(tenant: batch.tenant, partition: partition))
            .submit(WaitingJob(job, at: host.context.clock.now, completion: completion))
    }

    func deliver(_ effects: ShardEffects) { host.deliver(effects) }

    /// Returns the transactions that have been open for too long, for the caller to settle.
    func tick(at now: Instant) -> [Settlement] {
        host.traffic.tick(shard)
        forwarder?.tick()
        if now >= survey.due { findLeaderships(at: now) }
        var settlements: [Settlement] = []
        for (group, leader) in leaders.sorted(by: { $0.key < $1.key }) {
            settlements += leader.tick(at: now)
            if leader.isIdle, shard.servingTerm(group) == nil { leaders[group] = nil }
        }
        return settlements
    }

    func close() {
        (leaders, forwarder) = ([:], nil)
        host.close()
    }

    func writeMetrics(into page: inout Exposition) {
        guard !survey.partitions.isEmpty else { return }
        page.write(DurableMetrics.partitions, UInt64(leaders.count))
        page.write(
            DurableMetrics.rounds,
            PartitionHost.RoundResult.allCases.map { ("\($0)", host.rounds[$0.rawValue]) }
        )
        page.write(
            DurableMetrics.stagedTransactions,
            UInt64(leaders.values.reduce(0) { $0 + $1.transactionCount })
        )
        page.write(DurableMetrics.staleTransactions, host.settlementCount)
    }

    /// A partition without clients still has keys to expire, and transactions to settle.
    private func findLeaderships(at now: Instant) {
        survey.due = now + Self.surveyNanoseconds
        if survey.version != shard.metadataVersion, let image = shard.metadata {
            survey.version = shard.metadataVersion
            survey.partitions = image.keyspaces.compactMap { record in
                guard shard.owner(of: record.group) == shard.id,
                    !record.isDeleted, let partition = record.partition,
                    let tenant = image.tenancy.owner(of: record.name)
                else { return nil }
                return (record.group, Name(tenant: tenant.id, partition: partition))
            }
        }
        for (group, name) in survey.partitions where shard.servingTerm(group) != nil {
            _ = leader(of: group, name)
            observe(group, name, at: now)
        }
        host.busyNanoseconds = [:]
    }

    private func observe(_ group: GroupID, _ name: Name, at now: Instant) {
        guard let machine = shard.keyspace(group), let image = shard.metadata else { return }
        let (floor, bytes) = machine.inspect { (PartitionMove.floor(of: $0), $0.indexByteCount) }
        host.node.mover.noteFloor(floor, of: name.tenant)
        let canSpread =
            image.keyspace(of: group)?.placed?.replicas.count ?? .max < image.nodes.count
        host.node.splitAdvice.observe(
            name.partition,
            of: name.tenant,
            busyNanoseconds: host.busyNanoseconds[group] ?? 0,
            memoryShare: canSpread ? Double(bytes) / Double(host.node.settings.nodeBytes) : 0,
            at: now
        )
    }

    private func leader(of group: GroupID, _ name: Name) -> PartitionLeader {
        if let leader = leaders[group] {
            leader.partition = name.partition
            return leader
        }
        let leader = PartitionLeader(name.partition, of: name.tenant, in: group, on: host)
        leaders[group] = leader
        return leader
    }
}
