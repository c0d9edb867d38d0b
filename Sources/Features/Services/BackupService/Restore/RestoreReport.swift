internal import MartletBackup
internal import MartletClientCore
internal import MartletHost
internal import MartletKafkaWire
internal import Synchronization

/// The outcome of each item of a restore, such as a topic, a user or a group's offsets.
final class RestoreReport: Sendable {
    private struct State {
        var completed: Set<String> = []
        var replaced: [String] = []
        var failures: [String] = []
        var accessChanges: [String] = []

        /// Listed after the other access changes, so that they cannot crowd out an admin.
        var aclChanges: [String] = []
        var outages = 0

        /// The failures after the items that were deleted and not restored, which matter most.
        var problems: [String] {
            let loss = "it is incomplete, and its former records may be gone"
            return replaced.filter { !completed.contains($0) }.sorted().map { "\($0): \(loss)" }
                + failures
        }
    }

    /// Items that may each wait in vain for the cluster or the store, before the restore gives up.
    private static let outagesMax = 8

    /// The bytes of an item's name and of its error, which may both contain a very long group ID.
    private static let textBytesMax = 512

    private let state = Mutex(State())

    /// Runs a step of one item, and returns false after recording its failure.
    ///
    /// - Throws: If the restore was cancelled, or the cluster or the store keeps failing.
    @discardableResult
    func attempt(_ item: String, _ step: () async throws -> Void) async throws -> Bool {
        try Task.checkCancellation()
        do {
            try await step()
            return true
        } catch {
            try Task.checkCancellation()
            let fix = (error as? CLIError).map { "; \($0.fix)" } ?? ""
            fail(item, "\(CLIError(ofJob: error))\(fix)")
            guard !Self.isPermanent(error) else { return false }
            let outages = state.withLock {
                $0.outages += 1
                return $0.outages
            }
            guard outages < Self.outagesMax else { throw error }
            return false
        }
    }

    /// Whether an error is about the item itself, unlike an outage of the cluster or the store.
    private static func isPermanent(_ error: any Error) -> Bool {
        switch error {
        case let error as ClientError: !error.isTransient
        case KafkaClientError.refused(let code, _): !code.isRetriable
        default: error is CLIError
        }
    }

    func fail(_ item: String, _ reason: String) {
        state.withLock { $0.failures.append("\(Self.clip(item)): \(Self.clip(reason))") }
    }

    func complete(_ item: String) { state.withLock { _ = $0.completed.insert(item) } }

    /// Records that the former contents of a topic or keyspace are gone.
    func replace(_ item: String) { state.withLock { $0.replaced.append(item) } }

    func changeAccess(_ changes: [String]) { state.withLock { $0.accessChanges += changes } }

    func changeACLs(_ changes: [String]) { state.withLock { $0.aclChanges += changes } }

    /// Writes the lists to the job, whose resources are then only the complete ones.
    func publish(to progress: JobProgress) {
        let result = state.withLock { $0 }
        progress.update { job in
            job.resources.removeAll { !result.completed.contains($0) }
            job.replaced = Self.limited(result.replaced.sorted())
            job.failures = Self.limited(result.problems)
            job.accessChanges = Self.limited(result.accessChanges + result.aclChanges)
        }
    }

    /// Throws if any item has failed.
    func check(_ request: RestoreRequest) throws(CLIError) {
        let failures = state.withLock { $0.failures }
        guard let first = failures.first else { return }
        let count = failures.count == 1 ? "1 item" : "\(failures.count) items"
        throw CLIError(
            failure: "\(count) of backup \(request.backup) cannot be restored",
            cause: first + (failures.count > 1 ? "; and \(failures.count - 1) more" : ""),
            fix: request.dryRun == true
                ? "remove the causes, or restore the rest without --dry-run"
                : "remove the causes"
        )
    }

    private static func limited(_ lines: [String]) -> [String] {
        let more = lines.count - BackupJob.listedMax
        return more > 0 ? Array(lines.dropLast(more)) + ["and \(more) more"] : lines
    }

    private static func clip(_ text: String) -> String {
        guard text.utf8.count > textBytesMax else { return text }
        return String(decoding: text.utf8.prefix(textBytesMax), as: UTF8.self) + "..."
    }
}
