public import MartletAPIKit
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
public import MartletKeyspaceModel

extension SystemKeyspace {
    /// Commits a transaction, and returns whether its comparisons held.
    ///
    /// The storage quota does not stop a deletion, even one that rewrites an index. Under such a quota the
    /// history is compacted at once, because a full tenant makes no writes that would age it out.
    public func commit(
        _ transaction: TxnRequest,
        isDeletion: Bool,
        for caller: Caller
    ) async throws -> Bool {
        try caller.requireAuditRoom()
        let tenant = caller.identity.tenant
        guard isDeletion, caller.metadata.tenancy[tenant]?.quotas[.storageBytes] != nil else {
            return try await write(for: caller) { try await $0.call(transaction).succeeded }
        }
        try await caller.confirmUnchanged()
        let keyspace = try await unmetered(in: tenant)
        let response = try await keyspace.call(transaction)
        if response.succeeded, let revision = response.header?.revision {
            // If this fails, the next deletion or the view's follower frees the space.
            _ = try? await keyspace.call(CompactionRequest(revision: revision))
        }
        return response.succeeded
    }
}
