internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime

extension TrafficSample {
    /// Adds a node's counters: all of them, or only those of one tenant under the names that it uses.
    mutating func add(_ report: TrafficReport, _ image: MetadataImage, for tenantID: TenantID?) {
        let viewer = tenantID.flatMap { image.tenancy[$0] }
        // This node has not applied the tenant's creation yet, or has applied its deletion.
        guard tenantID == nil || viewer != nil else { return }
        func visibleName(_ stored: String) -> String? {
            guard let viewer else { return stored }
            return viewer.localName(of: stored)
        }
        let records = Dictionary(image.tenancy.tenants.map { ($0.name, $0) }) { $1 }
        tenants = report.tenants.compactMap { tenant in
            guard viewer == nil || viewer?.name == tenant.name, let record = records[tenant.name]
            else { return nil }
            return Tenant(tenant, record, image)
        }
        partitions = report.partitions.compactMap { partition in
            let counters = Counters(
                requests: partition.recordsIn,
                bytesIn: partition.bytesIn,
                bytesOut: partition.bytesOut
            )
            guard counters != Counters(), let name = visibleName(partition.topic) else {
                return nil
            }
            var entry = Partition(
                topic: name,
                partition: Int(partition.partition),
                partitionCount: image.topics[key: partition.topic]?.partitions.count ?? 1,
                counters: counters
            )
            entry.sizeBytes = partition.sizeBytes
            return entry
        }
        keyspaces = report.keyspaces.compactMap { keyspace in
            let counters = Counters(
                requests: keyspace.reads &+ keyspace.writes,
                bytesIn: keyspace.bytesIn,
                bytesOut: keyspace.bytesOut
            )
            return visibleName(keyspace.name).map {
                Keyspace(name: $0, counters: counters, sizeBytes: keyspace.sizeBytes)
            }
        }
    }
}

extension TrafficSample.Tenant {
    fileprivate init(_ tenant: TrafficReport.Tenant, _ record: TenantRecord, _ image: MetadataImage)
    {
        let counters = TrafficSample.Counters(
            requests: tenant.requests,
            bytesIn: tenant.bytesIn,
            bytesOut: tenant.bytesOut
        )
        self.init(name: tenant.name, counters: counters)
        throttled = tenant.throttled
        usage = [
            QuotaKind.connections.name: tenant.connections, QuotaKind.watches.name: tenant.watches,
            QuotaKind.storageBytes.name: tenant.storedBytes,
            QuotaKind.partitions.name: UInt64(image.partitionCount(of: record)),
            QuotaKind.keyspaces.name: UInt64(image.keyspaces(of: record).count),
        ]
        // An open cluster does not measure it unless it has a storage quota.
        if tenant.storedBytes == 0, !image.tenancy.requiresAuthentication {
            usage[QuotaKind.storageBytes.name] = nil
        }
    }
}
