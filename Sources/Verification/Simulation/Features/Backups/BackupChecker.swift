internal import MartletBackup
internal import MartletCheckers
internal import MartletEnvironment
internal import MartletHost
internal import MartletModel

/// Follows the backups through the store's requests: checks the contents of each that is reported
/// complete (B1, B4), and that no deletion damages one that must be kept (B2).
final class BackupChecker: SimulationComponent {
    private struct Written {
        let summary: BackupSummary
        let keys: [String]
    }

    private struct RestoredToTime {
        let data: SavedData
        let time: UInt64
        let isExact: Bool
    }

    /// The schedule's `--backup-keep`.
    static let keptCount = 2
    private static let manifests = "backups/manifests/"

    let context: SimulationContext
    /// The checked manual backups that the operator has not tried to delete, oldest first.
    private(set) var restorable: [(id: String, data: SavedData)] = []
    /// When the latest scheduled backup that succeeded began.
    private(set) var lastScheduledStart: UInt64 = 0
    /// Whether a restore may have discarded writes, after which the ledger no longer applies.
    var isRewound = false
    private let bucket: BackupBucket
    private let ledger: WriteLedger
    private var starts: [String: UInt64] = [:]
    /// The manifests in the store.
    private var written: [Written] = []
    private var reported: Set<String> = []
    private var released: Set<String> = []

    init(_ bucket: BackupBucket, ledger: WriteLedger) {
        context = bucket.context
        self.bucket = bucket
        self.ledger = ledger
        bucket.checker = self
    }

    /// Allows the deletion of a manual backup.
    func release(_ id: String) {
        released.insert(id)
        restorable.removeAll { $0.id == id }
    }

    /// A job sends its first record before it reads anything, and its last before its node shows the result.
    func willWrite(_ key: String, _ bytes: ByteSlice) {
        guard key.hasPrefix("backups/jobs/"),
            let job = try? BoundedDecoder().decode(JobStore.Record.self, from: bytes.array).job
        else { return }
        log(
            "job \(job.id), \(job.phase) \(job.backup): \(job.state) \(job.error?.description ?? "")"
        )
        guard job.kind == .backup else { return }
        let (id, start) = (job.backup, starts[job.backup] ?? now)
        starts[id] = start
        guard job.state == .succeeded, reported.insert(id).inserted else { return }
        context.tasks.spawn { try await self.check(id, start: start) }
    }

    func didWrite(_ key: String, _ bytes: ByteSlice) throws {
        guard key.hasPrefix(Self.manifests) else { return }
        let manifest = try BackupManifest(
            decoding: bytes,
            id: String(key.dropFirst(Self.manifests.count))
        )
        let lines = bytes.text.split(separator: "\n").dropFirst().dropLast()
        let keys = lines.map { "backups/data/" + $0.prefix { $0 != " " } }
        written.append(Written(summary: manifest.summary, keys: keys))
    }

    func didDelete(_ key: String) throws(Violation) {
        if key.hasPrefix("backups/data/") { mark(.backupChunkDeleted) }
        if let user = written.first(where: {
            reported.contains($0.summary.id) && $0.keys.contains(key)
        }) {
            throw Violation(.backupRetention, "\(key) of backup \(user.summary.id) was deleted")
        }
        guard let index = written.firstIndex(where: { Self.manifests + $0.summary.id == key })
        else { return }
        let gone = written.remove(at: index).summary
        guard released.insert(gone.id).inserted, reported.contains(gone.id) else { return }
        mark(.backupExpired)
        let successors = written.count {
            $0.summary.isScheduled && $0.summary.created >= gone.created
                && ($0.summary.omitted == nil || gone.omitted != nil)
                && $0.keys.allSatisfy { bucket.objects[$0] != nil }
        }
        guard gone.isScheduled, successors >= Self.keptCount else {
            throw Violation(
                .backupRetention,
                "backup \(gone.id) expired with \(successors) intact successors"
            )
        }
    }

    private func check(_ id: String, start: UInt64) async throws(Violation) {
        let repository = BackupRepository(bucket.client(isInstant: true))
        let (summary, data): (BackupSummary, SavedData)
        let earlier: RestoredToTime?
        do {
            let reader = try await BackupReader(id, in: repository, wrapper: nil)
            try await reader.verify()
            let tenant = try await reader.catalog().tenants[0]
            (summary, data) = (
                reader.manifest.summary, try await SavedData(tenant, reading: reader)
            )
            earlier = try await restoreToTime(tenant, reading: reader)
        } catch {
            guard released.contains(id) else { throw Violation(.backupContents, "\(error)") }
            return
        }
        guard !isRewound else { return }
        try ledger.check(data, of: id, start: start)
        if let earlier {
            try ledger.check(
                earlier.data,
                of: data,
                restoredTo: earlier.time,
                isExact: earlier.isExact
            )
            mark(.restoreToTimeChecked)
        }
        if !data.storeKeys.isEmpty { mark(.transfersBackedUp) }
        mark(summary.uploadedBytes < summary.bytes ? .incrementalBackupChecked : .fullBackupChecked)
        if summary.isScheduled {
            lastScheduledStart = max(lastScheduledStart, start)
        } else {
            restorable.append((id, data))
        }
    }

    /// What a restore to a random second would keep of the writers' topics; nil if it would refuse.
    private func restoreToTime(
        _ whole: BackupCatalog.Tenant,
        reading reader: BackupReader
    ) async throws -> RestoredToTime? {
        let time = Runtime.random(in: 0...now / 1_000_000_000) * 1_000_000_000
        let wallTime = context.wallMilliseconds - Int64(now / 1_000_000) + Int64(time / 1_000_000)
        var tenant = BackupCatalog.Tenant(name: whole.name)
        tenant.topics = whole.topics.filter {
            $0.name == WriteLedger.topic || $0.name == WriteLedger.eventTopic
        }
        guard let notes = try? await tenant.truncate(after: wallTime, reading: reader) else {
            return nil
        }
        let data = try await SavedData(tenant, reading: reader)
        return RestoredToTime(data: data, time: time, isExact: notes.isEmpty)
    }
}
