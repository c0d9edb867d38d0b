internal import MartletController
internal import MartletGroups
internal import MartletModel

/// On the home shard, adds up the group sizes that leaders report into a total per tenant.
struct StorageSurvey {
    /// About two seconds.
    private static let intervalTicks = 40

    private var ticks = 0

    /// Returns new totals from time to time, and only while authentication is required or a limit is set.
    mutating func tick(_ shard: Shard) -> [TenantID: Int]? {
        ticks += 1
        guard ticks % Self.intervalTicks == 0, let image = shard.metadata,
            image.tenancy.requiresAuthentication
                || image.tenancy.defaultTenant.quotas[.storageBytes] != nil
        else { return nil }
        var totals: [TenantID: Int] = [:]
        for (group, byteCount) in shard.controlPlane.loads.reportedSizes {
            guard let tenant = image.storageOwner(of: group) else { continue }
            totals[tenant.id, default: 0] += byteCount
        }
        return totals
    }
}
