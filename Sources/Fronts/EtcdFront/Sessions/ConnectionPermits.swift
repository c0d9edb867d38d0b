internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// Counts one connection against the quotas of each tenant that uses it, and of that tenant's first user.
struct ConnectionPermits {
    private struct Held {
        let tenant: TenantID
        let permit: QuotaPermit

        /// The call that acquired the permit; nil if that was on another shard.
        var call: SlotID?
    }

    private var held: [Held] = []

    /// Returns false if the connection would exceed a quota.
    mutating func acquire(
        for identity: Identity,
        by call: SlotID,
        from pipeline: RequestPipeline
    ) -> Bool {
        if held.contains(where: { $0.tenant == identity.tenant }) { return true }
        guard held.count < Limits.tenantsPerConnectionMax,
            let permit = pipeline.acquire(.connection, for: identity)
        else { return false }
        held.append(Held(tenant: identity.tenant, permit: permit, call: call))
        return true
    }

    /// Returns the permit of a call that was denied, so that a stranger cannot use up a quota.
    mutating func release(acquiredBy call: SlotID) { held.removeAll { $0.call == call } }

    /// Keeps the permits of a connection that changes its shard, where call IDs start again.
    mutating func forgetCalls() { for index in held.indices { held[index].call = nil } }
}
