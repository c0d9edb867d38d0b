internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
public import MartletModel

extension SystemKeyspace {
    /// Commits a transaction, and returns whether its comparisons held.
    ///
    /// The storage quota does not stop a deletion, even one that rewrites an index. Under such a quota, or if
    /// a node is short of room, the history is compacted at once, because rejected writes cannot age it out.
    /// Otherwise it stays, since a mirror that is behind needs it to tell a deletion from a restore.
    public func commit(
        _ transaction: TxnRequest,
        isDeletion: Bool,
        for caller: Caller
    ) async throws -> Bool {
        try caller.requireAuditRoom()
        let tenant = caller.identity.tenant
        let hasQuota = caller.metadata.tenancy[tenant]?.quotas[.storageBytes] != nil
        let response: TxnResponse
        if isDeletion, hasQuota {
            try await caller.confirmUnchanged()
            response = try await unmetered(in: tenant).call(transaction)
        } else {
            response = try await write(for: caller) { try await $0.call(transaction) }
        }
        guard isDeletion, response.succeeded, let revision = response.header?.revision else {
            return response.succeeded
        }
        let compacts = hasQuota ? true : await node.isShortOfRoom()
        if compacts {
            // If this fails, the next deletion or the view's follower frees the space.
            _ = try? await unmetered(in: tenant).call(CompactionRequest(revision: revision))
        }
        return true
    }
}
