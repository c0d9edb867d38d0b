internal import MartletBackup
internal import MartletClientCore
internal import MartletEnvironment
internal import MartletEtcdWire
public import MartletHost
internal import MartletModel
internal import MartletRemote
internal import Synchronization

/// A job's state, which its tasks update and the admin API reads.
final class JobProgress: Sendable {
    private let state: Mutex<BackupJob>
    private let cancellation = Mutex<CLIError?>(nil)
    private let pendingParts = Mutex<Set<GroupID>>([])

    /// Nil for a job that no user started, or that only reads the store.
    let admin: JobAdmin?

    init(
        _ kind: BackupJob.Kind?,
        of backup: String,
        on node: String,
        resuming id: String? = nil,
        for admin: JobAdmin? = nil
    ) {
        self.admin = admin
        let id = id ?? String(Runtime.random(in: 0...UInt64.max), radix: 16)
        var job = BackupJob(id: id, phase: kind == .backup ? "copying" : "checking", backup: backup)
        (job.kind, job.node, job.started) = (kind, node, Runtime.wallMilliseconds)
        state = Mutex(job)
    }

    /// Whether an admin cancelled the job or lost the right to it; its task is also cancelled when the node stops.
    var isCancelled: Bool { cancellation.withLock { $0 != nil } }

    func markCancelled(_ reason: CLIError) { cancellation.withLock { $0 = $0 ?? reason } }

    func update(_ body: (inout BackupJob) -> Void) { state.withLock { body(&$0) } }

    var job: BackupJob { state.withLock { $0 } }

    func begin(_ phase: String, bytes: Int) {
        state.withLock { ($0.phase, $0.bytes, $0.expectedBytes) = (phase, 0, bytes) }
    }

    func expect(parts: [GroupID]) {
        pendingParts.withLock { $0 = Set(parts) }
        state.withLock { ($0.parts, $0.expectedParts) = (0, parts.count) }
    }

    func finishPart(_ group: GroupID) {
        if pendingParts.withLock({ $0.remove(group) }) != nil { state.withLock { $0.parts? += 1 } }
    }

    func add(bytes: Int) { state.withLock { $0.bytes += bytes } }

    func note(_ text: String) {
        state.withLock {
            if $0.notes.count < BackupJob.listedMax, !$0.notes.contains(text) {
                $0.notes.append(text)
            }
        }
    }

    func plan(_ resources: [String]) {
        state.withLock {
            $0.resources += resources.prefix(BackupJob.listedMax - $0.resources.count)
        }
    }

    func record(_ summary: BackupSummary) {
        state.withLock {
            ($0.totalBytes, $0.uploadedBytes) = (summary.bytes, summary.uploadedBytes)
        }
    }

    /// Explains an error in the job's task, where a cancellation can surface as any error.
    func explain(_ error: any Error) -> CLIError {
        cancellation.withLock { $0 }
            ?? CLIError(ofJob: Task.isCancelled ? CancellationError() : error)
    }
}

extension CLIError {
    /// Explains any error of a job.
    public init(ofJob error: any Error) {
        let retry =
            "check the cluster with 'martlet cluster health'"
        switch error {
        case let error as CLIError: self = error
        case let error as ObjectStoreError:
            let fix = error.fix ?? "check the store: martlet object-store check"
            self.init(failure: "the object store failed", cause: error.message, fix: fix)
        case let error as ClientError where error.status != nil:
            self.init(failure: "the cluster rejected a request", cause: "\(error)", fix: retry)
        case KafkaClientError.refused(_, let message):
            self.init(failure: "the cluster rejected a request", cause: message, fix: retry)
        case is CancellationError:
            self.init(failure: "the job was interrupted", cause: "its node is stopping", fix: retry)
        default: self.init(failure: "the job failed", cause: "\(error)", fix: retry)
        }
    }
}
