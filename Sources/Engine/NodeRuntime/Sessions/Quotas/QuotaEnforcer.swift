public import MartletController
public import MartletEnvironment
public import MartletGroups
public import MartletModel
internal import Synchronization

/// What a tenant has used on one shard.
public struct TenantUsage: Sendable, Equatable {
    public var requests: UInt64 = 0
    public var writtenBytes: UInt64 = 0
    public var readBytes: UInt64 = 0

    /// Requests that were rejected or delayed by a quota or by overload.
    public var throttledRequests: UInt64 = 0

    public init() {}

    /// Adds the usage of another shard or period.
    public mutating func add(_ other: TenantUsage) {
        requests &+= other.requests
        writtenBytes &+= other.writtenBytes
        readBytes &+= other.readBytes
        throttledRequests &+= other.throttledRequests
    }
}

/// Applies the quotas of tenants and users to the requests of one shard, and meters them.
///
/// Only ``RequestPipeline`` can charge a request; other modules can read the state.
///
/// Of a service's calls to its system keyspace only the written bytes count. The request that caused them,
/// and its response, are charged where they cross the network.
public final class QuotaEnforcer {
    /// The lowest limit on control requests, whatever the request quota.
    static let controlRateMin: UInt64 = 200

    /// Callers are resolved again after this long, which frees the accounts of idle ones.
    private static let callerNanoseconds: UInt64 = 600_000_000_000
    private static let callersMax = 50_000
    private static let clientsMax = 10_000

    private final class Meter {
        var usage = TenantUsage()
    }

    /// An identity, resolved under the current tenancy.
    private final class Caller {
        let identity: Identity
        let meter: Meter
        let load: LoadShedder.Load

        /// The tenant's account and the user's, whether limited or not; and those with a limit.
        let accounts: [(account: QuotaAccount, quotas: Quotas)]
        let limited: [(account: QuotaAccount, quotas: Quotas)]
        var storage: (version: UInt64, isExceeded: Bool) = (0, false)
        var hasClientQuotas = false

        /// The lowest read quota, in bytes per second.
        let readRate: Int

        init(
            _ identity: Identity,
            _ meter: Meter,
            _ load: LoadShedder.Load,
            _ accounts: [(account: QuotaAccount, quotas: Quotas)]
        ) {
            self.identity = identity
            self.meter = meter
            self.load = load
            self.accounts = accounts
            limited = accounts.filter { !$0.quotas.isEmpty }
            readRate = Int(
                clamping: limited.compactMap { $0.quotas[.readBytesPerSecond] }.min() ?? .max
            )
        }
    }

    private struct ClientKey: Hashable {
        let identity: Identity
        let client: ByteSlice
    }

    public let writeWindows = WriteWindows()
    public private(set) var rejectedConnections = RejectedConnections()

    private let shard: Shard
    private let ledger: QuotaLedger
    private let clock: any Clock
    private var shedder = LoadShedder()
    private var storage = StorageSurvey()
    private var meters: [TenantID: Meter] = [:]

    /// The sum of what ``takeUsage()`` has returned, for the tenants that still exist.
    private var takenUsage: [TenantID: TenantUsage] = [:]
    private var callers: [Identity: Caller] = [:]
    private var clients: [ClientKey: Caller] = [:]
    private var lastCaller: Caller?
    private var callersExpireAt = Instant.zero
    private var metadataVersion: UInt64?
    private var currentTenancy = Tenancy()

    public init(shard: Shard, ledger: QuotaLedger, clock: any Clock) {
        self.shard = shard
        self.ledger = ledger
        self.clock = clock
    }

    /// The shard's current tenants; cheaper than reading them from its metadata for each request.
    public var tenancy: Tenancy {
        refresh()
        return currentTenancy
    }

    /// Whether the shard is rejecting or postponing work because it is overloaded.
    public var isShedding: Bool { shedder.isShedding }

    /// How often a request was rejected or postponed because of overload.
    public var shedCount: UInt64 { shedder.rejectionCount }

    /// What each tenant has used on this shard since the node started.
    public var totalUsage: [TenantID: TenantUsage] {
        var totals = takenUsage
        for (tenant, meter) in meters { totals[tenant, default: TenantUsage()].add(meter.usage) }
        return totals
    }

    /// Charges a request and returns 0, or returns how many nanoseconds its caller must wait.
    func chargeIfAllowed(
        _ identity: Identity,
        _ priority: RequestPriority,
        _ transfer: Transfer,
        _ returnsData: () -> Bool
    ) -> UInt64 {
        let caller = caller(identity)
        if case let wait = rateDelay(caller, priority, transfer), wait > 0 { return wait }
        if caller.readRate != .max, case let wait = rateDelay(caller, priority, .read), wait > 0,
            returnsData()
        {
            return wait
        }
        let wait = overloadDelay(caller, priority, transfer)
        if wait == 0 { charge(caller, priority, transfer) }
        return wait
    }

    func isUnlimited(_ identity: Identity) -> Bool {
        !shedder.isShedding
            && caller(identity).limited.allSatisfy { _, quotas in
                quotas[.requestsPerSecond] == nil && quotas[.readBytesPerSecond] == nil
                    && quotas[.writeBytesPerSecond] == nil
            }
    }

    /// Charges work that is done regardless of the quotas.
    func charge(
        _ identity: Identity,
        client: @autoclosure () -> ByteSlice?,
        _ priority: RequestPriority,
        _ transfer: Transfer,
        requests: Int = 1
    ) {
        charge(caller(identity, client), priority, transfer, requests: requests)
    }

    func charge(
        _ identity: Identity,
        client: @autoclosure () -> ByteSlice?,
        readBytes byteCount: Int
    ) {
        let caller = caller(identity, client)
        guard !identity.isService else { return }
        caller.meter.usage.readBytes += UInt64(byteCount)
        caller.load.add(byteCount / LoadShedder.bytesPerUnit, .bulk)
        for (account, quotas) in caller.limited {
            guard let rate = quotas[.readBytesPerSecond] else { continue }
            account.reads.charge(byteCount, perSecond: rate, at: clock.now)
        }
    }

    /// How long the caller must wait before its next such request, in nanoseconds.
    func delay(
        _ identity: Identity,
        client: @autoclosure () -> ByteSlice? = nil,
        _ priority: RequestPriority,
        _ transfer: Transfer
    ) -> UInt64 {
        let caller = caller(identity, client)
        let delay = rateDelay(caller, priority, transfer)
        return delay > 0 ? delay : overloadDelay(caller, priority, transfer)
    }

    /// How long the caller's rate quotas delay its next such request, in nanoseconds.
    public func rateDelay(
        _ identity: Identity,
        client: @autoclosure () -> ByteSlice? = nil,
        _ priority: RequestPriority,
        _ transfer: Transfer
    ) -> UInt64 {
        rateDelay(caller(identity, client), priority, transfer)
    }

    /// The caller's lowest read quota, in bytes per second.
    public func readRate(of identity: Identity, client: @autoclosure () -> ByteSlice?) -> Int {
        caller(identity, client).readRate
    }

    /// Counts a request that was delayed or rejected.
    func noteThrottled(_ identity: Identity) {
        caller(identity).meter.usage.throttledRequests += 1
    }

    /// `byteCount` is what the tenant is known to store, whatever the last report says.
    public func isStorageExceeded(
        for identity: Identity,
        atLeast byteCount: @autoclosure () -> Int = 0
    ) -> Bool {
        let caller = caller(identity)
        guard let limit = caller.accounts[0].quotas[.storageBytes] else { return false }
        let version = ledger.storageVersion.load(ordering: .sequentiallyConsistent)
        if caller.storage.version != version {
            caller.storage = (version, ledger.storageBytes(of: caller.identity.tenant) >= limit)
        }
        return caller.storage.isExceeded || byteCount() >= limit
    }

    /// Returns nil if the tenant or the user already holds as many as its quota allows.
    func acquire(_ resource: QuotaResource, for identity: Identity) -> QuotaPermit? {
        let caller = caller(identity)
        var isExceeded = false
        for (account, quotas) in caller.accounts
        where account.add(1, to: resource) > quotas[resource.kind] ?? .max {
            isExceeded = true
        }
        let permit = QuotaPermit(resource, caller.accounts.map(\.account))
        if isExceeded { caller.meter.usage.throttledRequests += 1 }
        if isExceeded, resource == .connection {
            noteRejectedConnection(.quota, of: .tenant(caller.identity.tenant))
        }
        return isExceeded ? nil : permit
    }

    public func noteRejectedConnection(
        _ limit: RejectedConnections.Limit,
        of holder: BudgetHolder = .unauthenticated
    ) {
        let tenant: TenantID? = if case .tenant(let id) = holder { id } else { nil }
        rejectedConnections.note(.init(limit: limit, tenant: tenant), at: clock.now)
    }

    /// Returns what each tenant has used on this shard since the last call, sorted by tenant.
    public func takeUsage() -> [(tenant: TenantID, usage: TenantUsage)] {
        let taken = meters.filter { $0.value.usage != TenantUsage() }
            .map { (tenant: $0.key, usage: $0.value.usage) }.sorted { $0.tenant < $1.tenant }
        for (tenant, usage) in taken {
            takenUsage[tenant, default: TenantUsage()].add(usage)
            meters[tenant]?.usage = TenantUsage()
        }
        return taken
    }

    /// The size of one replica of all the tenant's data in the cluster, a few seconds ago.
    public func storageBytes(of tenant: TenantID) -> Int { ledger.storageBytes(of: tenant) }

    /// Called by the runtime at the start of each tick, which is `lateness` nanoseconds late.
    public func tick(lateness: UInt64) {
        // A cluster that has not been secured keeps queueing requests, as it always has.
        shedder.tick(lateness: tenancy.requiresAuthentication ? lateness : 0)
        writeWindows.tick(at: clock.now)
        if shard.id == .home, let byteCounts = storage.tick(shard) { ledger.setStorage(byteCounts) }
        guard clock.now >= callersExpireAt else { return }
        callersExpireAt = clock.now + Self.callerNanoseconds
        if shard.id == .home { ledger.sweep() }
        takenUsage = takenUsage.filter { currentTenancy[$0.key] != nil }
        forgetCallers()
    }

    private func overloadDelay(
        _ caller: Caller,
        _ priority: RequestPriority,
        _ transfer: Transfer
    ) -> UInt64 {
        guard shedder.isExhausted(caller.load, priority) else { return 0 }
        shedder.reject(transfer.units, caller.load, priority)
        return shard.tickNanoseconds
    }

    private func rateDelay(
        _ caller: Caller,
        _ priority: RequestPriority,
        _ transfer: Transfer
    ) -> UInt64 {
        guard !caller.limited.isEmpty else { return 0 }
        let now = clock.now
        var delay: UInt64 = 0
        for (account, quotas) in caller.limited {
            guard !caller.identity.isService else {
                if transfer.writtenBytes > 0 { delay = max(delay, account.writes.delay(at: now)) }
                continue
            }
            // Other clients of the account can have debts of a kind that does not limit this one.
            let limitsRequests = quotas[.requestsPerSecond] != nil
            guard priority != .control else {
                if limitsRequests { delay = max(delay, account.controlRequests.delay(at: now)) }
                continue
            }
            if limitsRequests { delay = max(delay, account.requests.delay(at: now)) }
            switch transfer {
            case .read where quotas[.readBytesPerSecond] != nil:
                delay = max(delay, account.reads.delay(at: now))
            case .write where quotas[.writeBytesPerSecond] != nil:
                delay = max(delay, account.writes.delay(at: now))
            case .none, .read, .write: break
            }
        }
        return delay
    }

    private func charge(
        _ caller: Caller,
        _ priority: RequestPriority,
        _ transfer: Transfer,
        requests: Int = 1
    ) {
        let isRequest = requests > 0 && !caller.identity.isService
        if isRequest { caller.meter.usage.requests += UInt64(requests) }
        caller.meter.usage.writtenBytes += UInt64(transfer.writtenBytes)
        if priority != .control { caller.load.add(transfer.units + requests - 1, priority) }
        guard !caller.limited.isEmpty else { return }
        let now = clock.now
        for (account, quotas) in caller.limited {
            if isRequest, let rate = quotas[.requestsPerSecond] {
                if priority == .control {
                    account.controlRequests.charge(
                        requests,
                        perSecond: max(rate, Self.controlRateMin),
                        at: now
                    )
                } else {
                    account.requests.charge(requests, perSecond: rate, at: now)
                }
            }
            if transfer.writtenBytes > 0, let rate = quotas[.writeBytesPerSecond] {
                account.writes.charge(transfer.writtenBytes, perSecond: rate, at: now)
            }
        }
    }

    private func caller(_ identity: Identity) -> Caller {
        refresh()
        if let lastCaller, lastCaller.identity == identity { return lastCaller }
        let caller = callers[identity] ?? resolve(identity)
        lastCaller = caller
        return caller
    }

    private func caller(_ identity: Identity, _ client: () -> ByteSlice?) -> Caller {
        let user = caller(identity)
        guard user.hasClientQuotas, let whole = client() else { return user }
        // No entry names a longer ID.
        let id = whole[0..<min(whole.count, ControllerLimits.userNameBytesMax + 1)]
        return clients[ClientKey(identity: identity, client: id)]
            ?? resolve(client: id.compacted, of: user)
    }

    /// A client's quota replaces that of its user, and never that of its tenant.
    private func resolve(client id: ByteSlice, of user: Caller) -> Caller {
        let (identity, name) = (user.identity, id.text)
        var accounts = user.accounts
        for kind in ClientQuotas.kinds {
            guard
                let entry = currentTenancy[identity.tenant]?.clientQuotas(
                    limiting: kind,
                    user: identity.user,
                    client: name
                )
            else { continue }
            if !identity.isAnonymous { accounts[1].quotas[kind] = nil }
            let account = ledger.account(of: identity, client: name, under: entry.entity)
            account.apply(entry.quotas)
            accounts.append((account, Quotas([kind: entry.quotas[kind] ?? 0])))
        }
        if clients.count >= Self.clientsMax { clients = [:] }
        let caller = Caller(identity, user.meter, user.load, accounts)
        clients[ClientKey(identity: identity, client: id)] = caller
        return caller
    }

    private func resolve(_ identity: Identity) -> Caller {
        if callers.count >= Self.callersMax { forgetCallers() }
        if identity.has(.unmetered) || identity.isDelegate {
            // A tenant is neither throttled nor billed for its backups, or for a cluster admin's work.
            let accounts = [(account: ledger.account(of: identity), quotas: Quotas())]
            let caller = Caller(identity, Meter(), shedder.load(of: identity.tenant), accounts)
            callers[identity] = caller
            return caller
        }
        let tenant = currentTenancy[identity.tenant]
        var limits = [(Identity(tenant: identity.tenant, user: nil), tenant?.quotas ?? Quotas())]
        if let user = identity.user {
            var owner = identity
            owner.isService = false
            limits.append((owner, tenant?.quotas(ofUser: user) ?? Quotas()))
        }
        let accounts = limits.map { (account: ledger.account(of: $0.0), quotas: $0.1) }
        for (account, quotas) in accounts { account.apply(quotas) }
        let meter = meters[identity.tenant] ?? Meter()
        meters[identity.tenant] = meter
        let caller = Caller(identity, meter, shedder.load(of: identity.tenant), accounts)
        caller.hasClientQuotas = tenant?.clientQuotas.isEmpty == false
        callers[identity] = caller
        return caller
    }

    private func refresh() {
        guard shard.metadataVersion != metadataVersion else { return }
        metadataVersion = shard.metadataVersion
        guard let tenancy = shard.metadata?.tenancy, tenancy.version != currentTenancy.version
        else {
            return
        }
        currentTenancy = tenancy
        forgetCallers()
    }

    private func forgetCallers() {
        (callers, clients, lastCaller) = ([:], [:], nil)
        meters = meters.filter { $0.value.usage != TenantUsage() }
        shedder.removeLoads()
    }
}

extension Transfer {
    fileprivate var writtenBytes: Int { if case .write(let count) = self { count } else { 0 } }

    fileprivate var units: Int { 1 + writtenBytes / LoadShedder.bytesPerUnit }
}
