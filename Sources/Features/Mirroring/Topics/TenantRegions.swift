internal import MartletClientCore

/// Reads the regions of the source's tenant, which Martlet shows only on its etcd port.
///
/// It keeps its connection, because a login for every refresh would fill the source's audit log.
struct TenantRegions {
    private let port: ClusterAddress.Port?
    private var client: EtcdClient?

    init(at port: ClusterAddress.Port?) { self.port = port }

    mutating func read() async throws -> Residency {
        if let client, let residency = try? await Residency.ofTenant(client) { return residency }
        await close()
        guard let port else {
            throw MirrorError.blocked(
                "cannot read the tenant's regions: give the source's etcd endpoints too"
            )
        }
        let connected = try await EtcdClient.connect(to: port.endpoints.shuffled(), port.access())
        client = connected
        return try await Residency.ofTenant(connected)
    }

    mutating func close() async { await client.take()?.close() }
}
