internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeSettings
internal import MartletSystemEnvironment

/// The open directories of a forced recovery: the one that it rewrites, and those that it takes data from.
struct SurvivorSet {
    let own: SurvivorDirectory
    var others: [SurvivorDirectory] = []

    /// The ID in `own`, which is the new one already if a recovery was interrupted.
    let cluster: ClusterID

    var otherNodes: [NodeID] { others.map(\.survivor.node).sorted() }

    /// Like `plan`, after reading all records of the partitions that are taken over.
    func verifiedPlan(_ scope: ForcedRecovery.Scope) async throws(CLIError) -> ForcedRecovery {
        let draft = try plan(scope)
        let storage = Dictionary(
            uniqueKeysWithValues: ([own] + others).map { ($0.survivor.node, $0.storage) }
        )
        let survey = await SurvivorRepair(storage).survey(draft)
        return survey.isEmpty ? draft : try plan(scope, survey: survey)
    }

    func plan(
        _ scope: ForcedRecovery.Scope,
        survey: RecordSurvey = RecordSurvey()
    ) throws(CLIError) -> ForcedRecovery {
        do throws(ForcedRecoveryError) {
            return try ForcedRecovery(
                scope,
                on: own.survivor,
                from: others.map(\.survivor),
                survey: survey,
                at: Runtime.wallMilliseconds
            )
        } catch {
            throw CLIError(
                failure: "cannot recover a cluster from \(own.directory.path)",
                cause: "\(error)",
                fix:
                    "use other survivors or restore a backup; see docs/operations/recovery.md#lost-quorum"
            )
        }
    }

    /// Leaves the old cluster, rewrites the storage, and returns the new cluster's ID.
    func force(_ recovery: ForcedRecovery) async throws(CLIError) -> ClusterID {
        let (directory, report) = (own.directory, recovery.report.text)
        var cluster = cluster
        try DataDirectoryError.explained { () throws(DataDirectoryError) in
            if directory.forcedStage == nil {
                // As for derived IDs, the top bit stays clear for etcd's clients.
                cluster = ClusterID(max(1, Runtime.Generator().next() >> 1))
                try directory.leaveCluster(for: cluster, merging: otherNodes, report: report)
            } else if directory.mergedNodes != otherNodes {
                try directory.continueLeavingCluster(merging: otherNodes, report: report)
            }
        }
        try await write(recovery)
        try DataDirectoryError.explained(directory.finishLeavingCluster)
        return cluster
    }

    func write(_ recovery: ForcedRecovery) async throws(CLIError) {
        let sources = Dictionary(
            uniqueKeysWithValues: others.map { ($0.survivor.node, $0.storage) }
        )
        do throws(ForcedRecoveryError) {
            try await RecoveryWriter(own: own.storage, others: sources).write(recovery)
        } catch {
            var fix = "check the disk and its free space, then repeat the command to continue"
            if case .notCopied = error {
                fix +=
                    "; if a source is unreadable, leave out its --from, which gives up only these copies"
            }
            throw CLIError(
                failure: "cannot write the recovered cluster to \(own.directory.path)",
                cause: "\(error)",
                fix: fix
            )
        }
    }

    func close() { for directory in [own] + others { directory.storage.close() } }
}
