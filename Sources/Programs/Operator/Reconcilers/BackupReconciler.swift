import MartletAdminClient
import MartletBackup
import MartletClientCore
import MartletHost
import MartletResources

/// Starts a backup job on a node, follows it, and starts another if it is lost.
struct BackupReconciler: Reconciler {
    private static let pollInterval = Duration.seconds(1)
    private static let retryInterval = Duration.seconds(10)

    let environment: Environment
    let directory: Directory

    func requireCaches(for backup: Backup) throws(Outcome) {
        try directory.requireListed(clusterOf: backup)
    }

    func reconcile(_ draft: inout Draft<BackupSpec>) async throws -> WorkResult {
        let backup = draft.object
        guard !backup.status.isFinished else {
            // `kubectl wait` ignores the conditions of an older generation.
            draft.object.status.observedGeneration = backup.metadata.generation
            for index in backup.status.conditions.indices {
                draft.object.status.conditions[index].observedGeneration =
                    backup.metadata.generation
            }
            return .done
        }
        let cluster = try directory.cluster(of: backup)
        guard let running = backup.status.job else {
            let (job, node) = try await environment.withAdmin(of: cluster) { admin, _ in
                try await admin.startBackup(isFull: backup.spec?.full == true)
            }
            draft.object.status.job = BackupSpec.Job(id: job.id, host: node.host)
            draft.object.status.backup = job.backup
            draft.object.status.attempts = (backup.status.attempts ?? 0) + 1
            draft.set("Ready", false, Outcome(.running, "taking backup \(job.backup)"))
            return .repeatAfter(Self.pollInterval)
        }
        let job = try await state(of: running, in: cluster)
        switch job?.state {
        case .running?:
            draft.set("Ready", false, Outcome(.running, "taking backup \(job?.backup ?? "")"))
            return .repeatAfter(Self.pollInterval)
        case .succeeded?:
            (draft.object.status.job, draft.object.status.bytes) = (nil, job?.totalBytes)
            draft.object.status.completedAt = environment.now
            draft.set("Ready", true, Outcome(.completed, "backup \(job?.backup ?? "") is complete"))
            return .done
        case .failed? where job?.totalBytes != nil:
            // It is in the store, so the resource keeps its ID for restores and for its deletion.
            (draft.object.status.job, draft.object.status.bytes) = (nil, job?.totalBytes)
            let outcome = Outcome(
                .failed,
                job?.error.map { "\($0); \($0.fix)" } ?? "it is incomplete"
            )
            draft.set("Ready", false, outcome)
            draft.set("Failed", true, outcome)
            return .done
        case .failed?, nil:
            let cause = job?.error.map { "\($0); \($0.fix)" } ?? "its node was restarted or removed"
            let outcome = draft.object.status.abandonJob(cause)
            draft.set("Ready", false, outcome)
            draft.set("Failed", outcome.reason == .failed, outcome)
            return .repeatAfter(Self.retryInterval)
        }
    }

    func finalize(_ backup: Backup) async throws {
        guard backup.spec?.deletionPolicy == .delete, let id = backup.status.backup,
            let cluster = try? directory.cluster(of: backup)
        else { return }
        if let job = backup.status.job, try await state(of: job, in: cluster)?.state == .running {
            throw Outcome(.running, "waiting for backup \(id) to finish, in order to delete it")
        }
        try await environment.withAdmin(of: cluster) { admin, _ in
            try await environment.discard(.backup(id), for: backup, admin) {
                try await admin.delete(.backup(id), accepting: $0)
            }
        }
    }

    /// Returns nil if no node knows the job any more.
    private func state(of job: BackupSpec.Job, in cluster: Cluster) async throws -> BackupJob? {
        // The admin's password goes only to the cluster's own nodes, whatever the status says.
        guard let ordinal = environment.names(of: cluster).ordinal(ofPeer: job.host),
            ordinal < cluster.status.replicas ?? 0
        else { return nil }
        do {
            return try await environment.withAdmin(of: cluster, nodes: [ordinal]) { admin, _ in
                let node = Endpoint(host: job.host, port: ClusterNames.adminPort)
                return try await admin.backupJob(job.id, on: node)
            }
        } catch {
            guard (error as? AdminError)?.code == .notFound else { throw error }
            return nil
        }
    }
}
