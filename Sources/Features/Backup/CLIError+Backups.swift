public import MartletHost

extension CLIError {
    public static let jobCancelled = CLIError(
        failure: "the job was cancelled",
        cause: "a cluster admin cancelled it",
        fix: "start it again if it is still needed"
    )

    public static let restoreSuperseded = CLIError(
        failure: "this attempt at the restore was stopped",
        cause: "the job was abandoned, or resumed on another node",
        fix: "see its state: martlet backup jobs"
    )

    /// The result of a backup that was written without some topics or keyspaces.
    public static func incompleteBackup(_ id: String, _ cause: String) -> CLIError {
        CLIError(
            failure: "backup \(id) is incomplete",
            cause: cause,
            fix: "repair or delete what it lacks, which 'martlet backup show \(id)' lists"
        )
    }

    static func manifestMissing(_ id: String) -> CLIError {
        CLIError(
            failure: "the manifest of backup \(id) is missing",
            cause: "\(BackupRepository.indexKey) lists the backup, but only its data was found",
            fix: "check the store's mounts; if the backup is gone: martlet backup delete \(id)"
        )
    }

    static func objectsMissing(_ id: String) -> CLIError {
        CLIError(
            failure: "backup \(id) lacks some of its objects",
            cause: "its job failed before the manifest arrived, or it was not copied completely",
            fix: "unless it is being copied: martlet backup delete \(id)"
        )
    }

    static func damagedBackup(_ id: String, _ cause: String) -> CLIError {
        CLIError(
            failure: "backup \(id) is damaged",
            cause: cause,
            fix: "use another backup, and take the next one with 'martlet backup create --full'"
        )
    }
}
