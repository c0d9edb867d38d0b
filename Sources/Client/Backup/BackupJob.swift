/// The state of a backup or restore that runs in a node, as the admin API shows it.
public struct BackupJob: Codable, Sendable {
    public enum State: String, Codable, Sendable {
        case running, succeeded, failed
    }

    /// The number of notes, and of resources, that a job lists.
    public static let listedMax = 10_000

    public var id: String
    public var state = State.running

    /// `copying`, `checking`, `verifying` or `restoring`.
    public var phase: String

    /// The bytes transferred in this phase.
    public var bytes = 0

    /// The backup that is created or restored.
    public var backup: String

    /// The topics and keyspaces that a restore fills.
    public var resources: [String] = []
    public var notes: [String] = []

    /// The size of a finished backup, and of the part that no earlier one had.
    public var totalBytes: Int?
    public var uploadedBytes: Int?
    public var error: BackupError?

    public init(id: String, phase: String, backup: String) {
        self.id = id
        self.phase = phase
        self.backup = backup
    }
}
