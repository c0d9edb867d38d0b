internal import MartletController
internal import MartletModel

/// Writes the metrics of each tenant.
struct TenantSection {
    typealias Ledger = CounterLedger<TenantID, TenantUsage>

    let sample: NodeSample
    let ledger: Ledger
    let builder: PageBuilder

    static func totals(in sample: NodeSample) -> [(key: TenantID, total: TenantUsage)] {
        zip(sample.cluster.image.tenancy.tenants, sample.tenants).map { ($0.id, $1.usage) }
    }

    func write() {
        var (other, omitted) = (TenantSample(), 0)
        for (record, tenant) in zip(sample.cluster.image.tenancy.tenants, sample.tenants) {
            guard builder.namesMax > 0, let usage = ledger[record.id] else {
                other.connections += tenant.connections
                other.watches += tenant.watches
                other.storedBytes += tenant.storedBytes
                omitted += 1
                continue
            }
            let labels = Exposition.labels([("tenant", record.name)])
            write(labels, usage, tenant)
            for kind in record.quotas.kinds where sample.isReporter {
                let quota = Exposition.labels([("quota", kind.name)])
                builder[.tenantQuota].add(labels + "," + quota, record.quotas[kind] ?? 0)
            }
        }
        let usage = builder.namesMax > 0 ? ledger.other : ledger.all
        if omitted > 0 || usage != TenantUsage() {
            write(PageBuilder.otherLabels("tenant"), usage, other)
        }
        builder.reportOmitted(omitted, of: "tenant")
    }

    private func write(_ labels: String, _ usage: TenantUsage, _ tenant: TenantSample) {
        builder[.tenantRequests].add(labels, usage.requests)
        builder[.tenantBytesIn].add(labels, usage.writtenBytes)
        builder[.tenantBytesOut].add(labels, usage.readBytes)
        builder[.tenantThrottled].add(labels, usage.throttledRequests)
        builder[.tenantConnections].add(labels, tenant.connections)
        builder[.tenantWatches].add(labels, tenant.watches)
        if sample.isReporter { builder[.tenantStorage].add(labels, tenant.storedBytes) }
    }
}
