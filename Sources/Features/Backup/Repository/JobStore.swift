internal import FoundationEssentials
internal import MartletModel
internal import MartletRemote

/// The records through which a cluster's nodes see and cancel each other's jobs.
///
///     backups/jobs/CLUSTER/running/JOB   rewritten while the job runs
///     backups/jobs/CLUSTER/ended/JOB     the result, which takes precedence
///     backups/jobs/CLUSTER/cancel/JOB    a request to the job's node
public struct JobStore: Sendable {
    public enum Folder: String, Sendable {
        case running, ended, cancel
    }

    public struct Record: Codable, Sendable {
        /// It names resources only if the job has ended on a node without encryption.
        public var job: BackupJob

        /// When it was written, in milliseconds since 1970.
        public var updated: Int64
        var key: WrappedKey?

        /// The whole job, encrypted with `key`.
        var sealed: Data?

        /// The whole job, or what is not encrypted if `keys` cannot open the rest.
        public func opened(with keys: (any KeyUnwrapper)?) async -> BackupJob {
            guard let key, let sealed else { return job }
            if let secret = try? await keys?.unwrap(key, of: job.backup),
                let bytes = BackupKey(secret: secret).open(ByteSlice([UInt8](sealed)), as: job.id),
                let whole = BackupJSON.decode(BackupJob.self, from: bytes)
            {
                return whole
            }
            var job = job
            job.notes = [
                "this node lacks the key for the job's details; ask node \(job.node)"
            ]
            return job
        }
    }

    private let repository: BackupRepository
    private let prefix: String

    private var store: any ObjectStore { repository.store }

    public init(_ repository: BackupRepository, of owner: BackupOwner) {
        self.repository = repository
        prefix = "backups/jobs/\(owner.identity ?? owner.cluster)/"
    }

    public func report(running job: BackupJob, at now: Int64) async throws {
        let record = Record(job: job.withoutNames, updated: now)
        try await store.put(key(.running, job.id), BackupJSON.encode(record))
    }

    /// Stores a result, encrypted if there is a `wrapper`, and deletes the oldest ones.
    public func report(ended job: BackupJob, at now: Int64, wrapper: (any KeyWrapper)?) async throws
    {
        var record = Record(job: job, updated: now)
        if let wrapper {
            let key = BackupKey(secret: wrapper.makeSecret())
            record.job = job.withoutNames
            record.key = try await wrapper.wrap(key.secret)
            record.sealed = Data(try key.seal(BackupJSON.encode(job), as: job.id).array)
        }
        try await store.put(key(.ended, job.id), BackupJSON.encode(record))
        try await forgetRunning(job.id)
        for id in try await ids(in: .ended).dropLast(BackupLimits.endedJobsMax) {
            try await forgetEnded(id)
        }
    }

    /// Deletes the result of a job, and the request that may have cancelled it.
    public func forgetEnded(_ id: String) async throws {
        try await store.delete(key(.cancel, id))
        try await store.delete(key(.ended, id))
    }

    public func forgetRunning(_ id: String) async throws {
        try await store.delete(key(.running, id))
    }

    /// Returns nil if the job has no readable record.
    public func record(_ id: String) async throws -> Record? {
        guard BackupSummary.isValidID(id) else { return nil }
        // In this order, a job that ends in between is not missed.
        let running = try await repository.read(key(.running, id))
        let bytes = try await repository.read(key(.ended, id)) ?? running
        let record = bytes.flatMap { BackupJSON.decode(Record.self, from: $0) }
        return record?.job.id == id ? record : nil
    }

    /// The jobs in a folder, least recently written first.
    public func ids(in folder: Folder) async throws -> [String] {
        let prefix = key(folder, "")
        var found: [ObjectInfo] = []
        try await store.forEachObject(prefix: prefix) { found.append($0) }
        return found.sorted { $0.modifiedMilliseconds < $1.modifiedMilliseconds }
            .map { String($0.key.dropFirst(prefix.count)) }
    }

    public func requestCancellation(of id: String) async throws {
        try await store.put(key(.cancel, id), ByteSlice("cancel\n"))
    }

    public func isCancellationRequested(of id: String) async throws -> Bool {
        try await store.head(key(.cancel, id)) != nil
    }

    private func key(_ folder: Folder, _ id: String) -> String {
        "\(prefix)\(folder.rawValue)/\(id)"
    }
}
