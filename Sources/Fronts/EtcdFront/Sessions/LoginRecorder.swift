internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// Tells the node's directory who uses a connection, without taking its lock for every call.
struct LoginRecorder {
    var tracked: TrackedConnection?
    private var last = Identity.anonymous
    private var tenant: TenantID?

    mutating func note(_ identity: Identity) {
        guard !identity.isAnonymous, identity.proof !== last.proof || last.isAnonymous else {
            return
        }
        last = identity
        tenant = identity.tenant
        tracked?.note(identity)
    }

    /// Only a call's success proves the tenant of a keyspace's own user.
    mutating func noteSuccess(of holder: BudgetHolder?) {
        guard case .tenant(let payer) = holder, payer != tenant else { return }
        tenant = payer
        tracked?.tenant = payer
    }
}
