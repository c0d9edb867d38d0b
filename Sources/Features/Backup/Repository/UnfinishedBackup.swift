internal import MartletClientCore
internal import MartletModel
internal import MartletRemote

/// The records of a backup that is running or has failed, by which a later one reuses its uploads
/// (docs/design/backups.md).
///
///     backups/unfinished/ID/0        the `Header`, written once, before the first upload
///     backups/unfinished/ID/NUMBER   a list of `Upload`s, encrypted like the backup's chunks
///
/// A job reuses uploads only if it has read their header under its lease, and the collector deletes a
/// header before its last look for leases. So no job reuses an object that is being deleted.
struct UnfinishedBackup: Sendable {
    struct Header: Codable, Sendable {
        var summary: BackupSummary
        var isFull: Bool
    }

    struct Upload: Codable, Sendable {
        var name: String
        var size: Int
        var sha256: String

        /// The SHA-256 of the plaintext.
        var digest: String

        /// The batch with which a chunk of records ends.
        var lastBatch: BackupCatalog.BatchMark?

        var object: BackupManifest.Object { BackupManifest.Object(size: size, sha256: sha256) }
    }

    static let folder: String = "backups/unfinished/"

    let header: Header

    /// The lists of uploads.
    let lists: [ObjectInfo]

    var id: String { header.summary.id }

    static func key(of id: String, number: Int = 0) -> String { "\(folder)\(id)/\(number)" }

    static func id(of record: ObjectInfo) -> String {
        String(record.key.dropFirst(folder.count).prefix { $0 != "/" })
    }

    /// Whether a new backup without a parent may continue with this one's data key.
    ///
    /// A full backup must leave a leaked key behind, and Vault opens what former versions of a key wrapped.
    func sharesKey(withFull isFull: Bool) -> Bool {
        !isFull || header.isFull && header.summary.key?.wrapper != "vault"
    }
}

extension BackupRepository {
    func unfinishedRecords() async throws -> [ObjectInfo] {
        var records: [ObjectInfo] = []
        try await store.forEachObject(prefix: UnfinishedBackup.folder) { records.append($0) }
        return records
    }

    /// The cluster's unfinished backups, those with the most uploads first.
    func unfinishedBackups(of owner: BackupOwner) async throws -> [UnfinishedBackup] {
        let records: [String: [ObjectInfo]] = Dictionary(
            grouping: try await unfinishedRecords(),
            by: UnfinishedBackup.id
        )
        var found: [(backup: UnfinishedBackup, size: Int)] = []
        for (id, objects) in records.sorted(by: { $0.key < $1.key }) {
            let key: String = UnfinishedBackup.key(of: id)
            guard BackupSummary.isValidID(id), let bytes = try await read(key),
                let header = BackupJSON.decode(UnfinishedBackup.Header.self, from: bytes),
                header.summary.id == id, owner.mayOwn(header.summary)
            else { continue }
            let lists: [ObjectInfo] = objects.filter { $0.key != key }
            found.append(
                (UnfinishedBackup(header: header, lists: lists), lists.reduce(0) { $0 + $1.size })
            )
        }
        return found.sorted { ($0.size, $0.backup.id) > ($1.size, $1.backup.id) }.map(\.backup)
    }

    /// The IDs of the cluster's backups that are running or have failed, those with the most uploads first.
    public func unfinishedIDs(of owner: BackupOwner) async throws -> [String] {
        try await unfinishedBackups(of: owner).map(\.id)
    }

    /// What these backups uploaded with `key`; a list that is damaged or has another key is left out.
    func uploads(
        of backups: [UnfinishedBackup],
        key: BackupKey?
    ) async throws -> [UnfinishedBackup.Upload] {
        let lists: [ObjectInfo] = backups.flatMap(\.lists)
        let decoded = try await lists.concurrentMap(limit: BackupLimits.parallelTransfers) {
            (list) -> [UnfinishedBackup.Upload] in
            guard let stored = try await read(list.key),
                let bytes = key == nil ? stored : key?.open(stored, as: list.key),
                let text = bytes.withoutChecksumLine,
                let uploads = BackupJSON.decode([UnfinishedBackup.Upload].self, from: text)
            else { return [] }
            let folder: String = UnfinishedBackup.id(of: list) + "/"
            return uploads.filter {
                $0.name.hasPrefix(folder) && BackupManifest.isValidName($0.name)
            }
        }
        return decoded.flatMap(\.self)
    }
}
