internal import MartletController
internal import MartletFormats

/// Adds up the rates of a cluster's nodes.
struct TrafficSums {
    struct PartitionKey: Hashable, Comparable {
        let topic: String
        let partition: Int

        init(_ sample: TrafficSample.Partition) {
            topic = sample.topic
            partition = sample.partition
        }

        static func < (left: Self, right: Self) -> Bool {
            (left.topic, left.partition) < (right.topic, right.partition)
        }
    }

    private(set) var total = Traffic.Rates()
    private(set) var nodes: [Traffic.Entry<Traffic.Node>] = []
    private(set) var tenants: [String: Traffic.Entry<Traffic.Tenant>] = [:]
    private(set) var partitions: [PartitionKey: Traffic.Entry<Traffic.Partition>] = [:]
    private var keyspaces: [String: Traffic.Entry<Traffic.Keyspace>] = [:]

    /// The keyspaces by the names that users know: the partitions of a durable prefix are one entry.
    var keyspacesAndPrefixes: [String: Traffic.Entry<Traffic.Keyspace>] {
        Dictionary(keyspaces.values.map { ($0.resource.name, $0) }) { first, second in
            var sum = first
            sum.rates.add(second.rates)
            sum.resource.sizeBytes &+= second.resource.sizeBytes
            return sum
        }
    }

    /// Adds two samples of one run of a node, of which `new` must be the later one.
    mutating func add(from old: TrafficSample, to new: TrafficSample, node name: String) {
        let interval = Interval(seconds: Double(new.uptimeMs - old.uptimeMs) / 1_000)
        var node = Traffic.Entry(resource: Traffic.Node(name: name))
        if let process = new.process {
            node.resource.cpu = old.process.map {
                interval.rate(from: $0.cpuUs, to: process.cpuUs) / 1e6
            }
            node.resource.memoryBytes = process.memoryBytes
            node.resource.diskFreeBytes = process.disk?.freeBytes
            node.resource.diskTotalBytes = process.disk?.totalBytes
        }
        let oldTenants = Dictionary(old.tenants.map { ($0.name, $0) }) { $1 }
        for tenant in new.tenants {
            node.rates.add(add(tenant, after: oldTenants[tenant.name], interval))
        }
        total.add(node.rates)
        nodes.append(node)

        let oldPartitions = Dictionary(old.partitions.map { (PartitionKey($0), $0.counters) }) {
            $1
        }
        for sample in new.partitions {
            let key = PartitionKey(sample)
            var entry =
                partitions[key]
                ?? Traffic.Entry(
                    resource: Traffic.Partition(topic: key.topic, partition: key.partition)
                )
            entry.rates.add(interval.rates(from: oldPartitions[key], to: sample.counters))
            entry.resource.sizeBytes = max(entry.resource.sizeBytes, sample.sizeBytes)
            entry.resource.partitionCount = max(
                entry.resource.partitionCount,
                sample.partitionCount
            )
            partitions[key] = entry
        }

        let oldKeyspaces = Dictionary(old.keyspaces.map { ($0.name, $0.counters) }) { $1 }
        for sample in new.keyspaces {
            let owner = TenantName.split(sample.name).map { " of tenant \($0.tenant)" } ?? ""
            let name =
                DurablePartition(storedName: sample.name)
                .map { DurablePartition.title(ofPrefix: $0.prefixID) + owner } ?? sample.name
            var entry =
                keyspaces[sample.name]
                ?? Traffic.Entry(resource: Traffic.Keyspace(name: name))
            entry.rates.add(interval.rates(from: oldKeyspaces[sample.name], to: sample.counters))
            entry.resource.sizeBytes = max(entry.resource.sizeBytes, sample.sizeBytes)
            keyspaces[sample.name] = entry
        }
    }

    /// Returns the tenant's rates on this node.
    private mutating func add(
        _ new: TrafficSample.Tenant,
        after old: TrafficSample.Tenant?,
        _ interval: Interval
    ) -> Traffic.Rates {
        let rates = interval.rates(from: old?.counters, to: new.counters)
        var entry = tenants[new.name] ?? Traffic.Entry(resource: Traffic.Tenant(name: new.name))
        entry.rates.add(rates)
        entry.resource.throttled += interval.rate(from: old?.throttled, to: new.throttled)
        var usage = new.usage.mapValues { Double($0) }
        usage["request-rate"] = rates.requests
        usage["write-rate"] = rates.bytesIn
        usage["read-rate"] = rates.bytesOut
        entry.resource.usage.merge(usage, uniquingKeysWith: max)
        tenants[new.name] = entry
        return rates
    }
}

private struct Interval {
    let seconds: Double

    func rates(from old: TrafficSample.Counters?, to new: TrafficSample.Counters) -> Traffic.Rates {
        Traffic.Rates(
            requests: rate(from: old?.requests, to: new.requests),
            bytesIn: rate(from: old?.bytesIn, to: new.bytesIn),
            bytesOut: rate(from: old?.bytesOut, to: new.bytesOut)
        )
    }

    /// A counter that is new, or lower because its resource was created again, began at zero.
    func rate(from old: UInt64?, to new: UInt64) -> Double {
        guard let old, old <= new else { return Double(new) / seconds }
        return Double(new - old) / seconds
    }
}

extension Traffic.Rates {
    fileprivate mutating func add(_ other: Self) {
        requests += other.requests
        bytesIn += other.bytesIn
        bytesOut += other.bytesOut
    }
}
