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
            let response: TxnResponse = try await write(for: caller) {
                try await $0.call(.txn, transaction)
            }
            return response.succeeded
        }
        try await caller.confirmUnchanged()
        return try await maintain(tenant) { client in
            let response: TxnResponse = try await client.call(.txn, transaction)
            if response.succeeded, let revision = response.header?.revision {
                // If this fails, the next deletion or the view's follower frees the space.
                let _: CompactionResponse? = try? await client.call(
                    .compact,
                    CompactionRequest(revision: revision)
                )
            }
            return response.succeeded
        }
    }
}
