internal import MartletBackup
internal import MartletHost

/// A page of the backups in a node's store, newest first.
public struct BackupListing: Codable, Sendable {
    struct Item: Codable, Sendable {
        let id: String

        /// Exactly one of these is set.
        var details: Details?
        var error: CLIError?
    }

    /// A summary without its wrapped key.
    struct Details: Codable, Sendable {
        let createdMs: Int64
        let scheduled: Bool
        let encrypted: Bool

        /// Whether this cluster took it; several can share a store.
        let own: Bool
        let keyspaces: Int
        let topics: Int
        let omitted: Int
        let unavailable: Int
        let bytes: Int
        let uploadedBytes: Int

        init(_ backup: BackupSummary, seenBy owner: BackupOwner) {
            (createdMs, scheduled) = (backup.created, backup.isScheduled)
            (encrypted, own) = (backup.key != nil, owner.mayOwn(backup))
            (keyspaces, topics, omitted) = (backup.keyspaces, backup.topics, backup.omitted ?? 0)
            unavailable = backup.unavailable?.count ?? 0
            (bytes, uploadedBytes) = (backup.bytes, backup.uploadedBytes)
        }
    }

    let items: [Item]
    let total: Int
    let nextCursor: String?
    let location: String

    /// Why the cluster cannot take backups; nil if it can.
    var problem: CLIError?

    /// Reads the manifests of up to `limit` backups whose IDs are below `cursor`.
    public init(_ jobs: BackupJobs, cursor: String?, limit: Int) async throws {
        let (repository, owner) = (jobs.options.repository, try await jobs.owner())
        let all = try await repository.recordedIDs().sorted(by: >)
        let rest = all.drop { id in cursor.map { id >= $0 } ?? false }
        let ids = Array(rest.prefix(limit))
        let (readable, unreadable) = try await repository.summaries(of: ids, reportsMissing: true)
        let intact = readable.map { Item(id: $0.id, details: Details($0, seenBy: owner)) }
        let damaged = unreadable.map { Item(id: $0.id, error: $0.error) }
        items = (intact + damaged).sorted { $0.id > $1.id }
        (total, location) = (all.count, repository.location)
        nextCursor = rest.count > limit ? ids.last : nil
        do {
            try await jobs.checkReady()
        } catch {
            problem = error
        }
    }
}
