internal import MartletHost
public import MartletNodeRuntime
internal import NIOCore
internal import NIOPosix

/// Resolves the host names of instances for DNS and xDS clients, which need addresses.
///
/// A lookup holds a thread for as long as the name's server likes, so tenants take turns at a few of them.
public actor HostResolver {
    private struct Entry {
        let createdAt: ContinuousClock.Instant
        var usedAt: ContinuousClock.Instant

        /// Nil until the first lookup ends.
        var addresses: [IPAddress]?
        var failures = 0

        /// Nil while a lookup is queued or running.
        var refreshAt: ContinuousClock.Instant?
    }

    private struct Tenant {
        var entries: [String: Entry] = [:]
        var queue: ArraySlice<String> = []
        var lookupCount = 0
    }

    private static let lookupsMax = 64
    private static let tenantLookupsMax = 4
    private static let addressesMax = 32
    private static let refreshInterval = Duration.seconds(5)
    private static let idleLifetime = Duration.seconds(30)

    /// The failed lookups in a row after which a name loses its addresses.
    private static let failuresMax = 6

    /// By name.
    private var tenants: [String: Tenant] = [:]
    private var lookupCount = 0
    private var prunedAt = ContinuousClock.now

    /// The tenants whose denied names have been logged since `prunedAt`.
    private var warned: Set<String> = []
    private let log: Log?
    private let isAllowed: @Sendable (_ host: String, _ tenant: String) -> Bool

    /// A name that `isAllowed` denies is never looked up, and has no addresses.
    public init(
        log: Log?,
        isAllowed: @escaping @Sendable (_ host: String, _ tenant: String) -> Bool
    ) {
        self.log = log
        self.isAllowed = isAllowed
    }

    /// The catalogue's services with IP addresses only; an instance without any is left out.
    public nonisolated func services(
        of catalog: Catalog,
        tenant: String
    ) async -> [String: CatalogService] {
        let hosts = Set(catalog.services.values.flatMap(\.hostNames.values))
        guard !hosts.isEmpty else { return catalog.services }
        let found = await addresses(of: hosts, tenant: tenant)
        return catalog.services.mapValues { $0.resolved(by: found) }
    }

    /// Returns the last known addresses, and waits briefly for names that are new.
    func addresses(of hosts: Set<String>, tenant name: String) async -> [String: [IPAddress]] {
        request(hosts, for: name)
        var found: [String: [IPAddress]] = [:]
        for host in hosts {
            while let entry = tenants[name]?.entries[host], entry.addresses == nil,
                ContinuousClock.now < entry.createdAt + DiscoveryLimits.dnsLoadTime,
                !Task.isCancelled
            {
                try? await Task.sleep(for: .milliseconds(10))
            }
            found[host] = tenants[name]?.entries[host]?.addresses
        }
        return found
    }

    private func request(_ hosts: Set<String>, for name: String) {
        let now = ContinuousClock.now
        if now >= prunedAt + Self.idleLifetime { prune(at: now) }
        var tenant = tenants.removeValue(forKey: name) ?? Tenant()
        for host in hosts {
            guard tenant.entries[host] != nil || isAllowed(host, name) else {
                warn(of: host, tenant: name)
                continue
            }
            var entry = tenant.entries[host] ?? Entry(createdAt: now, usedAt: now, refreshAt: now)
            entry.usedAt = now
            if let due = entry.refreshAt, now >= due {
                entry.refreshAt = nil
                tenant.queue.append(host)
            }
            tenant.entries[host] = entry
        }
        tenants[name] = tenant
        if !tenant.queue.isEmpty { startLookups() }
    }

    private func warn(of host: String, tenant: String) {
        guard warned.insert(tenant).inserted else { return }
        let message = "an instance has no address: its host is outside --resolve-domains"
        log?.tell(LogRecord(.warn, message, [.text("tenant", tenant), .text("host", host)]))
    }

    private func prune(at now: ContinuousClock.Instant) {
        (prunedAt, warned) = (now, [])
        tenants = tenants.compactMapValues { tenant in
            let kept = tenant.entries.filter { now < $0.value.usedAt + Self.idleLifetime }
            guard !kept.isEmpty || tenant.lookupCount > 0 else { return nil }
            let queue: [String] = tenant.queue.filter { kept[$0] != nil }
            return Tenant(entries: kept, queue: queue[...], lookupCount: tenant.lookupCount)
        }
    }

    private func startLookups() {
        while lookupCount < Self.lookupsMax, let name = nextTenant,
            let host = tenants[name]?.queue.popFirst()
        {
            lookupCount += 1
            tenants[name]?.lookupCount += 1
            let lookup = HostLookup(
                host: host,
                port: 0,
                on: MultiThreadedEventLoopGroup.singleton.next()
            )
            Task { finish(host, of: name, (try? await lookup.addresses.get()) ?? []) }
        }
    }

    private var nextTenant: String? {
        tenants.filter { !$0.value.queue.isEmpty && $0.value.lookupCount < Self.tenantLookupsMax }
            .min { $0.value.lookupCount < $1.value.lookupCount }?.key
    }

    private func finish(_ host: String, of name: String, _ found: [NIOCore.SocketAddress]) {
        lookupCount -= 1
        tenants[name]?.lookupCount -= 1
        startLookups()
        guard var entry = tenants[name]?.entries[host] else { return }
        let usable = Set(found.compactMap(\.ipAddress)).sorted().compactMap { IPAddress($0) }
            .filter { !$0.isUnspecified }
        entry.failures = usable.isEmpty ? entry.failures + 1 : 0
        if !usable.isEmpty || entry.addresses == nil || entry.failures >= Self.failuresMax {
            entry.addresses = Array(usable.prefix(Self.addressesMax))
        }
        entry.refreshAt = ContinuousClock.now + Self.refreshInterval
        tenants[name]?.entries[host] = entry
    }
}
