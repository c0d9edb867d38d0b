internal import MartletModel
internal import MartletRemote

extension BackupRepository {
    private static let identities = "backups/stores/"

    /// A short hash of the location.
    var locationDigest: String { String(ByteSlice(location).sha256Text.prefix(16)) }

    public func hasIdentity(_ id: String) async throws -> Bool {
        try await store.head(Self.identities + id) != nil
    }

    /// `id` must satisfy `BackupSummary.isValidID`.
    public func addIdentity(_ id: String) async throws {
        try await store.put(Self.identities + id, ByteSlice("martlet marker 1\n"))
    }
}
