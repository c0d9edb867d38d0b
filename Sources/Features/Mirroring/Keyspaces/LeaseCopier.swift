internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// Reads and copies a source's leases, whose grants and ends no watch reports.
struct LeaseCopier {
    let source: any KeyspaceAPI

    /// A lease that has ended meanwhile gets the shortest TTL; the deletion of its keys follows.
    func leases(_ ids: Set<Int64>) async throws -> [ImportedLease] {
        try await Array(ids.subtracting([0])).concurrentMap(limit: MirrorLimits.concurrentCallsMax)
        {
            [source] id -> ImportedLease in
            let response = try await source.call(LeaseTimeToLiveRequest(id: id))
            return ImportedLease(id: id, ttl: max(1, response.grantedTTL))
        }
    }

    /// Adds the leases that have no keys yet, and removes those that have ended.
    func reconcile(_ target: any KeyspaceAPI) async throws {
        // The target comes first, so that a lease which is copied meanwhile does not seem to have ended.
        let copied = try await Self.ids(on: target)
        let current = try await Self.ids(on: source)
        for ids in Array(current.subtracting(copied)).chunks(of: MirrorLimits.operationsPerTxn) {
            try await target.updateMirror(MirrorUpdate(leases: try await leases(Set(ids))))
        }
        for ids in Array(copied.subtracting(current)).chunks(of: MirrorLimits.operationsPerTxn) {
            try await target.updateMirror(
                MirrorUpdate(endedLeases: ids.map { ImportedLease(id: $0) })
            )
        }
    }

    private static func ids(on client: any KeyspaceAPI) async throws -> Set<Int64> {
        let response = try await client.call(LeaseLeasesRequest())
        return Set(response.leases.map(\.id))
    }
}
