/// Why a backup, a verification or a restore failed; its text contains no secret.
public struct BackupError: Error, Codable, Sendable, Equatable, CustomStringConvertible {
    public var failure: String
    public var cause: String
    public var fix: String

    public init(failure: String, cause: String, fix: String) {
        self.failure = failure
        self.cause = cause
        self.fix = fix
    }

    public var description: String { "\(failure): \(cause)" }

    public static let cancelled = BackupError(
        failure: "the job was cancelled",
        cause: "a cluster admin cancelled it",
        fix: "start it again if it is still needed"
    )

    public static let superseded = BackupError(
        failure: "this attempt at the restore was stopped",
        cause: "the job was abandoned, or resumed on another node",
        fix: "see its state: martlet backup jobs"
    )

    /// The result of a backup that was written without some topics or keyspaces.
    public static func incomplete(_ id: String, _ cause: String) -> BackupError {
        BackupError(
            failure: "backup \(id) is incomplete",
            cause: cause,
            fix: "repair or delete what it lacks, which 'martlet backup show \(id)' lists"
        )
    }

    static func manifestMissing(_ id: String) -> BackupError {
        BackupError(
            failure: "the manifest of backup \(id) is missing",
            cause: "\(BackupRepository.indexKey) lists the backup, but only its data was found",
            fix: "check the store's mounts; if the backup is gone: martlet backup delete \(id)"
        )
    }

    static func damaged(_ id: String, _ cause: String) -> BackupError {
        BackupError(
            failure: "backup \(id) is damaged",
            cause: cause,
            fix: "use another backup, and take the next one with 'martlet backup create --full'"
        )
    }
}
