public import MartletHost
public import MartletResources

/// The state of a backup or restore that runs in a node, as the admin API shows it.
public struct BackupJob: Codable, Sendable {
    public enum State: String, Codable, Sendable, CaseIterable {
        case running, succeeded, failed
    }

    public enum Kind: String, Codable, Sendable, CaseIterable {
        case backup, restore
    }

    /// The number of notes, and of resources, that a job lists.
    public static let listedMax = 10_000

    public var id: String
    public var state = State.running

    /// Nil for a verification, because the previous release could not decode a third kind.
    public var kind: Kind?

    /// The node's name, and the start in milliseconds since 1970.
    public var node = ""
    public var started: Int64 = 0

    /// `copying`, `checking`, `verifying` or `restoring`.
    public var phase: String

    /// The bytes transferred in this phase.
    public var bytes = 0

    /// The bytes that this phase will transfer; nil for a backup, which finds its changes as it goes.
    public var expectedBytes: Int?

    /// The keyspaces and partitions that a backup has copied, and their total.
    public var parts: Int?
    public var expectedParts: Int?

    /// The backup that is created or restored.
    public var backup: String

    /// The topics and keyspaces that a restore fills.
    public var resources: [String] = []
    public var notes: [String] = []

    /// What a restore could not restore, the access that it changes, and the resources that it replaces.
    public var failures: [String]?
    public var accessChanges: [String]?
    public var replaced: [String]?

    /// What a restore discards, and the digest with which a request approves just that.
    public var plan: LossPlan?
    public var planDigest: String?

    /// Whether the cluster has the record from which this restore can be resumed.
    public var resumable: Bool?

    /// The size of a finished backup, and of the part that no earlier one had.
    public var totalBytes: Int?
    public var uploadedBytes: Int?
    public var error: CLIError?

    public init(id: String, phase: String, backup: String) {
        self.id = id
        self.phase = phase
        self.backup = backup
    }

    /// This job after it has failed with `error`, or succeeded.
    public func ended(_ error: CLIError?) -> BackupJob {
        var job = self
        (job.state, job.error) = (error == nil ? .succeeded : .failed, error)
        return job
    }

    /// This job without its lists, whose size grows with the cluster.
    public var withoutLists: BackupJob {
        var job = BackupJob(id: id, phase: phase, backup: backup)
        (job.state, job.kind, job.node, job.started) = (state, kind, node, started)
        (job.bytes, job.totalBytes, job.uploadedBytes) = (bytes, totalBytes, uploadedBytes)
        job.error = error
        (job.expectedBytes, job.parts, job.expectedParts) = (expectedBytes, parts, expectedParts)
        return job
    }

    /// The part of this job that names no tenant or resource, and so needs no encryption.
    public var withoutNames: BackupJob {
        guard let error, error != .jobCancelled else { return withoutLists }
        let cause = "the log of node \(node) has the reason"
        return withoutLists.ended(
            CLIError(failure: "the job failed", cause: cause, fix: "ask that node")
        )
    }
}
