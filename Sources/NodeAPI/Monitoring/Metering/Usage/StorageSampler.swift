internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// Samples the tenants' storage and partitions; only the control group's leader does.
struct StorageSampler {
    private var minute: Int64 = 0
    private var peaks: [TenantID: UsageRecord.Storage] = [:]

    /// Returns a record for each tenant that has no sample in this minute yet, or has grown since.
    mutating func sample(
        _ image: MetadataImage,
        _ quotas: QuotaEnforcer,
        in minute: Int64,
        node: String
    ) -> [UsageRecord] {
        if minute != self.minute { (self.minute, peaks) = (minute, [:]) }
        return image.tenancy.tenants.compactMap { tenant in
            let topics = image.topics(of: tenant).filter { !SystemTopic.isReserved($0.name) }
            var storage = UsageRecord.Storage(
                bytes: UInt64(clamping: quotas.storageBytes(of: tenant.id)),
                partitions: topics.reduce(0) { $0 + $1.partitions.count }
            )
            storage.raise(to: peaks[tenant.id] ?? storage)
            guard peaks.updateValue(storage, forKey: tenant.id) != storage else { return nil }
            return UsageRecord(
                minute: minute,
                tenant: tenant.name,
                tenantID: tenant.id.number,
                node: node,
                storage: storage
            )
        }
    }
}
