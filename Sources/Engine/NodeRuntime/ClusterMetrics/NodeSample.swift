internal import MartletController
internal import MartletModel

/// A tenant's usage of this node, and its data in the cluster.
struct TenantSample: Sendable {
    var usage = TenantUsage()
    var connections: UInt64 = 0
    var watches: UInt64 = 0
    var storedBytes: UInt64 = 0
}

/// The samples of all shards of a node, merged on a worker.
public struct NodeSample: Sendable {
    var cluster: ClusterSample

    /// The metrics that the shards and fronts wrote themselves.
    var page = Exposition()
    var replicas: [GroupID: ReplicaSample] = [:]
    var traffic: [GroupID: GroupTraffic] = [:]

    /// One for each of the metadata's tenants, in the same order.
    var tenants: [TenantSample] = []
}

extension NodeSample {
    /// Merges the samples of all shards, of which the first must be the home shard's.
    public init(_ shards: [ShardSample], ledger: QuotaLedger) {
        guard let cluster = shards.first?.cluster else {
            preconditionFailure("the home shard must sample the cluster")
        }
        self.init(cluster: cluster)
        replicas.reserveCapacity(shards.flatMap(\.replicas).reduce(0) { $0 + $1.count })
        for shard in shards {
            self.cluster.coordinators += shard.coordinators
            page.merge(shard.page)
            for replica in shard.replicas.joined() { replicas[replica.group] = replica }
            for table in shard.traffic {
                for (group, counters) in zip(table.groups, table.counters) {
                    traffic[group, default: GroupTraffic()].add(counters)
                }
            }
        }
        tenants = cluster.image.tenancy.tenants.map { tenant in
            var usage = TenantUsage()
            for shard in shards { usage.add(shard.usage[tenant.id] ?? TenantUsage()) }
            return TenantSample(
                usage: usage,
                connections: UInt64(clamping: ledger.count(of: .connection, heldBy: tenant.id)),
                watches: UInt64(clamping: ledger.count(of: .watch, heldBy: tenant.id)),
                storedBytes: UInt64(clamping: ledger.storageBytes(of: tenant.id))
            )
        }
    }

    public var trafficReport: TrafficReport {
        var report = TrafficReport()
        for topic in cluster.image.topics {
            for (index, partition) in topic.partitions.enumerated() {
                guard let (replica, counters) = activity(of: partition.group) else { continue }
                var entry = TrafficReport.Partition(topic: topic.name, partition: Int32(index))
                entry.recordsIn = counters.writes
                (entry.bytesIn, entry.bytesOut) = (counters.bytesIn, counters.bytesOut)
                (entry.sizeBytes, entry.isLeader) = (replica.sizeBytes, replica.isLeader)
                report.partitions.append(entry)
            }
        }
        for keyspace in cluster.image.keyspaces {
            guard let (replica, counters) = activity(of: keyspace.group) else { continue }
            var entry = TrafficReport.Keyspace(name: keyspace.name)
            (entry.reads, entry.writes) = (counters.reads, counters.writes)
            (entry.bytesIn, entry.bytesOut) = (counters.bytesIn, counters.bytesOut)
            (entry.sizeBytes, entry.isLeader) = (replica.sizeBytes, replica.isLeader)
            report.keyspaces.append(entry)
        }
        report.tenants = zip(cluster.image.tenancy.tenants, tenants).map { record, sample in
            var entry = TrafficReport.Tenant(name: record.name)
            (entry.requests, entry.throttled) = (
                sample.usage.requests, sample.usage.throttledRequests
            )
            (entry.bytesIn, entry.bytesOut) = (sample.usage.writtenBytes, sample.usage.readBytes)
            (entry.connections, entry.watches) = (sample.connections, sample.watches)
            entry.storedBytes = sample.storedBytes
            return entry
        }
        return report
    }

    /// Nil if the group has neither a replica nor traffic on this node.
    private func activity(of group: GroupID) -> (ReplicaSample, GroupTraffic)? {
        let (replica, counters) = (replicas[group], traffic[group])
        guard replica != nil || counters != nil else { return nil }
        return (replica ?? ReplicaSample(group: group), counters ?? GroupTraffic())
    }
}
