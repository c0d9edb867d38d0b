internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import Synchronization

/// The response bytes that one client has yet to read, which the shards that run its calls also see.
final class UnreadBytes: Sendable, Hashable {
    private let value = Atomic(0)

    var count: Int { value.load(ordering: .relaxed) }

    func add(_ byteCount: Int) { value.add(byteCount, ordering: .relaxed) }

    static func == (left: UnreadBytes, right: UnreadBytes) -> Bool { left === right }

    func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}

/// What one connection holds of the node's budgets, and who pays for it.
///
/// The first tenant that uses a connection pays for its socket and its buffers.
final class ConnectionCharges {
    let unread = UnreadBytes()
    private(set) var holder = BudgetHolder.soleTenant

    /// The response bytes that wait in the transport.
    private(set) var queuedBytes = 0

    /// Whether the client read less in the last period than waited for it when the period began.
    private(set) var isStalled = false

    private let registry: ConnectionRegistry
    private let context: ShardContext
    private(set) var slot: ConnectionSlot?
    private var requestBytes = 0
    private var unresolvedCount = 0
    private var period = (end: Instant.zero, owedBytes: 0)

    /// The call that named `holder` with a token that only its keyspace can verify.
    private var unverifiedCall: SlotID?

    init(_ registry: ConnectionRegistry, _ context: ShardContext) {
        self.registry = registry
        self.context = context
    }

    /// A connection that comes from another shard brings its slot.
    func open(keeping former: ConnectionSlot? = nil) {
        let opened =
            former
            ?? ConnectionSlot(
                in: context.budgets.tenantConnections,
                under: context.access.tenancy,
                at: context.now
            )
        slot = opened
        move(to: opened.holder)
    }

    /// A direct call has no socket, and so takes no slot.
    func openDirect() { move(to: context.access.tenancy.holder(for: .anonymous)) }

    func close() {
        setQueuedBytes(0)
        slot = nil
    }

    /// Charges a call, and returns its holder; nil if that has too many connections or calls.
    func admit(
        _ call: SlotID,
        of caller: Caller,
        _ method: EtcdMethod,
        openCalls: Int,
        isDirect: Bool
    ) -> BudgetHolder? {
        let payer = context.holder(of: caller, method.policy)
        if payer != holder, replacesHolder(payer) {
            guard isDirect || slot?.assign(to: payer) == true else {
                if slot != nil { context.quotas.noteRejectedConnection(.share, of: payer) }
                return nil
            }
            unverifiedCall = caller.isClusterIdentity ? nil : call
            move(to: payer)
        }
        let hasRoom =
            method.isLong
            ? context.budgets.hasRoomForLongCall(of: payer) : registry.calls.hasRoom(for: payer)
        guard hasRoom || openCalls <= Limits.callsAlwaysAdmitted else { return nil }
        registry.calls.add(Limits.callBytes, for: payer)
        return payer
    }

    func release(callOf payer: BudgetHolder) {
        registry.calls.add(-Limits.callBytes, for: payer)
    }

    /// Charges a call until the result is called; nil if it must be rejected.
    ///
    /// The caller is not known yet, so the connection pays, even for a call that is cancelled meanwhile.
    func beginResolving() -> (() -> Void)? {
        let (budget, payer) = (context.budgets.unresolvedCalls, holder)
        guard payer == .soleTenant || unresolvedCount == 0 || budget.available(to: payer) > 0
        else { return nil }
        unresolvedCount += 1
        budget.add(1, for: payer)
        return { [self] in
            unresolvedCount -= 1
            budget.add(-1, for: payer)
        }
    }

    /// Ensures that a forged token does not make a tenant pay for the connection.
    func didDeny(_ call: SlotID) {
        guard call == unverifiedCall, case .tenant = holder,
            slot?.assign(to: .unauthenticated) == true
        else { return }
        move(to: .unauthenticated)
    }

    /// Records more bytes of incomplete requests, or fewer if `byteCount` is negative.
    func addRequestBytes(_ byteCount: Int) {
        requestBytes += byteCount
        registry.requests.add(byteCount, for: holder)
    }

    var exceedsRequestShare: Bool {
        registry.requests.available(to: holder) < 0
            && (holder != .unauthenticated || requestBytes > Limits.loginBytes)
    }

    /// Metrics are needed most when responses have filled their budget, so a page may exceed it a little.
    var hasRoomForPage: Bool {
        queuedBytes <= Limits.probeBacklogBytesMax
            && registry.responses.usedBytes < registry.responseBytesMax / 4 * 5
    }

    func setQueuedBytes(_ byteCount: Int) {
        let change = byteCount - queuedBytes
        guard change != 0 else { return }
        queuedBytes = byteCount
        unread.add(change)
        registry.responses.add(change, for: holder)
        if change < 0 { period.owedBytes += change }
        if byteCount == 0 { isStalled = false }
    }

    /// Whether the connection has not logged in, and must make room for others.
    var isEvicted: Bool { slot?.isEvicted(at: context.now) == true }

    func tick() {
        guard context.now >= period.end, queuedBytes > 0 else { return }
        isStalled = period.owedBytes > 0
        period = (context.now + Limits.slowReaderNanoseconds, queuedBytes)
    }

    private func replacesHolder(_ payer: BudgetHolder) -> Bool {
        switch (holder, payer) {
        case (_, .soleTenant), (.unauthenticated, _), (.soleTenant, .tenant), (.admin, .tenant):
            true
        default: false
        }
    }

    private func move(to payer: BudgetHolder) {
        registry.requests.add(-requestBytes, for: holder)
        registry.responses.add(-queuedBytes, for: holder)
        holder = payer
        registry.requests.add(requestBytes, for: holder)
        registry.responses.add(queuedBytes, for: holder)
    }
}

extension ClientConnection {
    /// Has a probe's response sent, or status 429 in place of a large page that there is no room for.
    func send(_ response: ProbeResponse, with write: (ProbeResponse) -> Void) {
        let fits = response.body.utf8.count <= Limits.http1HeadBytesMax || charges.hasRoomForPage
        write(fits ? response : HTTP1RequestError.overloaded.response)
        // All the requests of one scrape are answered before the next flush.
        countQueuedBytes()
        scheduleFlush()
    }
}

/// Counts a connection as unauthenticated while its protocol is unknown, even with a sole tenant.
public struct SilentConnection {
    private let context: ShardContext
    private let slot: ConnectionSlot

    public init(to front: EtcdFront) {
        context = front.context
        slot = ConnectionSlot(
            in: context.budgets.tenantConnections,
            for: .unauthenticated,
            at: context.now
        )
    }

    /// Whether the connection must make room for others.
    public var isEvicted: Bool { slot.isEvicted(at: context.now) }

    public func noteEviction() { context.quotas.noteRejectedConnection(.share) }
}

extension ShardContext {
    /// Who pays for a call; a cluster admin's reads and writes count for the default tenant.
    func holder(of caller: Caller, _ policy: CallPolicy) -> BudgetHolder {
        if policy == .open { return access.tenancy.holder(for: .anonymous) }
        guard caller.isChecked else { return .soleTenant }
        let isAdmin =
            !policy.selectsKeyspace && caller.isClusterIdentity
            && access.tenancy.isClusterAdmin(caller.identity, from: caller.host)
        return isAdmin ? .admin : access.holder(of: caller.identity.tenant)
    }

    /// Who pays for the calls of a keyspace that are relayed between nodes.
    func holder(of group: GroupID) -> BudgetHolder {
        shard.metadata?.holder(of: group) ?? .soleTenant
    }
}
