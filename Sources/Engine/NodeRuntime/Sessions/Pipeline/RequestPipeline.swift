public import MartletController
internal import MartletEnvironment
internal import MartletGroups
public import MartletModel

/// Decides whether a request may run, and charges it, in the same order for every protocol
/// (docs/design/access-control.md).
///
///     admit:    ready → authenticate → authorize → connection → audit room → quotas
///     recheck:  ready → authenticate → authorize      after a wait, before the effect
///     charge, record                                  what the execution has revealed
///
/// Each shard has one. Its checks are synchronous, and allocate nothing for a caller that it has seen.
/// `client` is a Kafka client ID; it is evaluated only in a tenant that has quotas for client IDs.
public final class RequestPipeline {
    private let shard: Shard
    private let quotas: QuotaEnforcer
    private let audit: AuditQueue
    private let wallClock: any WallClock
    private var metadataVersion: UInt64?
    private var seen = (tenancy: UInt64?.none, users: UserTable())
    private var changedAt: UInt64 = 0

    /// Set by the front that writes the audit log; see ``awaitAudit(_:)``.
    public var auditBarrier: ((_ completion: @escaping () -> Void) -> Void)?

    init(shard: Shard, quotas: QuotaEnforcer, audit: AuditQueue, wallClock: any WallClock) {
        self.shard = shard
        self.quotas = quotas
        self.audit = audit
        self.wallClock = wallClock
    }

    /// Whether the node's metadata may decide requests.
    public var isReady: Bool { shard.readiness.mayAnswer }

    /// Increases when tenants, ACLs or users change; 0 until the shard has metadata.
    public var accessVersion: UInt64 {
        if shard.metadataVersion != metadataVersion { refresh() }
        return changedAt
    }

    public func status(
        of identity: Identity,
        _ requirement: LoginStatus.Requirement = .ifClusterRequires
    ) -> LoginStatus {
        var status = LoginStatus(of: identity, requirement, in: shard.metadata)
        if accessVersion > 0 { status.version = shard.metadataVersion + 1 }
        return status
    }

    public func isOutdated(_ login: LoginStatus) -> Bool { login.version < accessVersion }

    /// Admits a request and charges it, or says why not; a rejected request is not charged.
    ///
    /// `returnsData` subjects a write to the read quota. It is evaluated only while that quota is used up,
    /// so it may decode the request. `hasConnection` counts the connection for a caller that is authorized.
    /// The other parameters are those of ``recheck(_:_:whileCatchingUp:isAllowed:)``.
    public func admit(
        _ identity: Identity,
        _ login: LoginStatus,
        _ cost: RequestCost,
        client: @autoclosure () -> ByteSlice? = nil,
        returnsData: @autoclosure () -> Bool = false,
        whileCatchingUp: Bool = false,
        isAllowed: () -> Bool = { true },
        hasConnection: () -> Bool = { true }
    ) -> RequestRejection? {
        let denial = recheck(
            identity,
            login,
            whileCatchingUp: whileCatchingUp,
            isAllowed: isAllowed
        )
        if let denial { return denial }
        guard hasConnection() else { return .tooManyConnections }
        guard hasAuditRoom(for: identity, cost.audit) else { return .auditBacklog }
        var wait: UInt64 = 0
        switch cost.billing {
        case .enforced:
            wait = quotas.chargeIfAllowed(identity, cost.priority, cost.transfer, returnsData)
        case .paced: quotas.charge(identity, client: client(), cost.priority, cost.transfer)
        case .indirect: wait = quotas.delay(identity, cost.priority, cost.transfer)
        case .exempt: break
        }
        guard wait > 0 else { return nil }
        quotas.noteThrottled(identity)
        return .throttled(nanoseconds: wait)
    }

    /// Whether no rate quota or overload can delay the caller until the shard turns to other work.
    ///
    /// A front may then admit the first of several pipelined requests, and charge the others together.
    public func isUnlimited(_ identity: Identity) -> Bool { quotas.isUnlimited(identity) }

    /// Why a request that has waited may no longer take effect; nil if it may.
    ///
    /// `isAllowed` applies the request's policy to the caller's current permissions. `whileCatchingUp` is
    /// for a front that has just read the metadata from a leader, or holds the results until ``isReady``.
    public func recheck(
        _ identity: Identity,
        _ login: LoginStatus,
        whileCatchingUp: Bool = false,
        isAllowed: () -> Bool = { true }
    ) -> RequestRejection? {
        guard whileCatchingUp || isReady else { return .notReady }
        var current = login
        if isOutdated(login) {
            current = status(of: identity, login.requirement)
            current.expiresAt = login.expiresAt
        }
        if let rejection = current.rejection(at: wallClock.milliseconds) { return rejection }
        return isAllowed() ? nil : .denied
    }

    /// Why a paced request should stay in its connection's queue; `isFirstAttempt` counts it as throttled.
    public func obstacle(
        for identity: Identity,
        _ cost: RequestCost,
        client: @autoclosure () -> ByteSlice?,
        isFirstAttempt: Bool
    ) -> RequestRejection? {
        guard hasAuditRoom(for: identity, cost.audit) else { return .auditBacklog }
        let wait = quotas.delay(identity, client: client(), cost.priority, cost.transfer)
        guard wait > 0 else { return nil }
        if isFirstAttempt { quotas.noteThrottled(identity) }
        return .throttled(nanoseconds: wait)
    }

    /// Counts a connection or a watch until the permit is released; nil if that would exceed a quota.
    public func acquire(_ resource: QuotaResource, for identity: Identity) -> QuotaPermit? {
        quotas.acquire(resource, for: identity)
    }

    /// For an admitted request that turns out to make an audited change.
    public func hasAuditRoom(for identity: Identity, _ need: RequestCost.Audit) -> Bool {
        switch need {
        case .never: true
        case .possible: !audit.isOutrun(by: identity)
        case .certain(let isAdmin): !audit.throttles(identity, isAdmin: isAdmin)
        }
    }

    /// For an admitted request that turns out to store more; a refusal counts as throttling.
    ///
    /// The tenant's total comes from periodic reports, so the size of what the request writes to counts too.
    public func mayGrow(_ identity: Identity, targetBytes: @autoclosure () -> Int = 0) -> Bool {
        guard quotas.isStorageExceeded(for: identity, atLeast: targetBytes()) else { return true }
        quotas.noteThrottled(identity)
        return false
    }

    /// Charges the data of a response or a watch event, which delays the caller's next requests.
    public func charge(
        _ identity: Identity,
        client: @autoclosure () -> ByteSlice? = nil,
        readBytes: Int
    ) {
        quotas.charge(identity, client: client(), readBytes: readBytes)
    }

    /// Charges what a request has stored beyond its own size, and further requests that it has caused.
    public func charge(
        _ identity: Identity,
        client: @autoclosure () -> ByteSlice? = nil,
        storedBytes: Int = 0,
        requests: Int = 0,
        as priority: RequestPriority = .interactive
    ) {
        let transfer = Transfer.write(byteCount: storedBytes)
        quotas.charge(identity, client: client(), priority, transfer, requests: requests)
    }

    /// Audits a change or a denial.
    public func record(
        _ outcome: AuditEvent.Outcome,
        _ action: String,
        on resource: String,
        by identity: Identity,
        from host: String,
        api: AuditEvent.API
    ) {
        audit.record(
            AuditEvent(
                time: wallClock.milliseconds,
                identity: identity,
                host: host,
                api: api,
                action: action,
                resource: resource,
                outcome: outcome
            )
        )
    }

    /// Calls `completion` on this shard once a crash cannot lose the changes that were audited so far.
    ///
    /// The reply to a change must wait for this (docs/design/access-control.md). It may be called before this returns.
    public func awaitAudit(_ completion: @escaping () -> Void) {
        if let auditBarrier { auditBarrier(completion) } else { completion() }
    }

    private func refresh() {
        guard let image = shard.metadata else { return }
        metadataVersion = shard.metadataVersion
        guard image.tenancy.version != seen.tenancy || image.users != seen.users else { return }
        seen = (image.tenancy.version, image.users)
        changedAt = shard.metadataVersion + 1
    }
}
