public import MartletController
internal import MartletModel
internal import Synchronization

/// What one tenant or user has consumed on this node, shared by all shards.
final class QuotaAccount: Sendable {
    let requests = RateLimiter()

    /// Heartbeats and administration have a bucket of their own, so other requests cannot starve them.
    let controlRequests = RateLimiter()
    let writes = RateLimiter()
    let reads = RateLimiter()
    let connections = Atomic(0)
    let watches = Atomic(0)

    /// The limits under which the debts were incurred.
    private let limits = Mutex(Quotas())

    /// Forgives the debts if the limits have changed, so that a raised quota takes effect at once.
    func apply(_ quotas: Quotas) {
        limits.withLock {
            guard $0 != quotas else { return }
            $0 = quotas
            requests.reset()
            controlRequests.reset()
            writes.reset()
            reads.reset()
        }
    }

    func add(_ count: Int, to resource: QuotaResource) -> Int {
        switch resource {
        case .connection: connections.add(count, ordering: .relaxed).newValue
        case .watch: watches.add(count, ordering: .relaxed).newValue
        }
    }
}

/// Something that a caller holds for a time.
public enum QuotaResource: Sendable {
    case connection, watch

    var kind: QuotaKind { self == .connection ? .connections : .watches }
}

/// A connection or watch that counts against its owner's quotas until this object is released.
public final class QuotaPermit: Sendable {
    private let resource: QuotaResource
    private let accounts: [QuotaAccount]

    /// The accounts must already include it.
    init(_ resource: QuotaResource, _ accounts: [QuotaAccount]) {
        self.resource = resource
        self.accounts = accounts
    }

    deinit { for account in accounts { _ = account.add(-1, to: resource) } }
}

/// The quota accounts of a node, and the tenants' storage across the cluster.
public final class QuotaLedger: Sendable {
    private struct ClientKey: Hashable {
        let entry: ClientQuotas.Entity

        /// The entry's entity with the caller's names in place of defaults.
        var owner: ClientQuotas.Entity?
    }

    /// Accounts of one tenant's client IDs; further clients share one account for each quota entry.
    private static let clientAccountsMax = 10_000

    private let clients = Mutex<[TenantID: [ClientKey: QuotaAccount]]>([:])

    /// A tenant's own account has no user.
    private let accounts = Mutex<[Identity: QuotaAccount]>([:])
    private let storage = Mutex<[TenantID: Int]>([:])

    /// Increases whenever the storage figures are replaced.
    let storageVersion = Atomic<UInt64>(0)

    public init() {}

    func account(of identity: Identity) -> QuotaAccount {
        accounts.withLock {
            if let account = $0[identity] { return account }
            let account = QuotaAccount()
            $0[identity] = account
            return account
        }
    }

    func account(
        of identity: Identity,
        client: String,
        under entry: ClientQuotas.Entity
    ) -> QuotaAccount {
        let owner = ClientQuotas.Entity(
            user: entry.user == nil ? nil : identity.user,
            client: client
        )
        return clients.withLock {
            var key = ClientKey(entry: entry, owner: owner)
            if let account = $0[identity.tenant]?[key] { return account }
            if $0[identity.tenant]?.count ?? 0 >= Self.clientAccountsMax { key.owner = nil }
            let account = $0[identity.tenant]?[key] ?? QuotaAccount()
            $0[identity.tenant, default: [:]][key] = account
            return account
        }
    }

    /// Forgets the accounts that no shard and no permit refers to.
    func sweep() {
        accounts.withLock { Self.removeUnused(from: &$0) }
        clients.withLock { tenants in
            for tenant in Array(tenants.keys) {
                Self.removeUnused(from: &tenants[tenant, default: [:]])
            }
            tenants = tenants.filter { !$0.value.isEmpty }
        }
    }

    private static func removeUnused<Key>(from accounts: inout [Key: QuotaAccount]) {
        var unused: [Key] = []
        var index = accounts.startIndex
        while index != accounts.endIndex {
            if isKnownUniquelyReferenced(&accounts.values[index]) {
                unused.append(accounts.keys[index])
            }
            accounts.formIndex(after: &index)
        }
        for key in unused { accounts[key] = nil }
    }

    /// How many connections or watches the tenant holds on this node.
    public func count(of resource: QuotaResource, heldBy tenant: TenantID) -> Int {
        let account = accounts.withLock { $0[Identity(tenant: tenant, user: nil)] }
        return account?.add(0, to: resource) ?? 0
    }

    /// The size of one replica of all the tenant's data in the cluster, a few seconds ago.
    public func storageBytes(of tenant: TenantID) -> Int { storage.withLock { $0[tenant] ?? 0 } }

    func setStorage(_ byteCounts: [TenantID: Int]) {
        storage.withLock { $0 = byteCounts }
        storageVersion.add(1, ordering: .sequentiallyConsistent)
    }
}
