internal import MartletBackup
public import MartletHost
internal import NIOHTTP1

/// A backup in a cluster's store; exactly one of `details` and `error` is set.
public struct ListedBackup: Decodable, Sendable {
    public struct Details: Decodable, Sendable {
        public let createdMs: Int64
        public let scheduled: Bool
        public let encrypted: Bool

        /// Whether this cluster took it; several can share a store.
        public let own: Bool
        public let keyspaces: Int
        public let topics: Int
        public let omitted: Int

        /// How many of `omitted` could not be read.
        public let unavailable: Int
        public let bytes: Int
        public let uploadedBytes: Int
    }

    public let id: String
    public let details: Details?
    public let error: CLIError?
}

extension AdminClient {
    /// Returns the finished backups in the cluster's store, oldest first.
    public func backups() async throws(AdminError) -> [ListedBackup] {
        var (all, cursor) = ([ListedBackup](), String?.none)
        repeat {
            let page: AdminPage<ListedBackup> = try await call(
                AdminRequest(.GET, "backups", query: ["cursor": cursor])
            )
            all += page.items
            cursor = page.nextCursor
        } while cursor != nil
        return all.sorted { $0.id < $1.id }
    }
}
