public import FoundationEssentials

/// One backup; it covers every tenant, so it must be in its Cluster's namespace.
public struct BackupSpec: ClusterScopedSpec {
    public static let kind = "Backup"
    public static let crossesNamespaces = false

    public var clusterRef: ClusterReference
    public var full: Bool?
    public var deletionPolicy: DeletionPolicy?

    /// A job exists only in the memory of the node that runs it.
    public struct Job: Codable, Sendable, Equatable {
        public var id: String
        public var host: String

        public init(id: String, host: String) {
            self.id = id
            self.host = host
        }
    }

    public struct Status: ResourceStatus {
        /// How many jobs are started before the backup has failed.
        public static let attemptsMax = 3

        public var conditions: [Condition] = []
        public var observedGeneration: Int64?
        public var job: Job?
        public var attempts: Int?
        public var backup: String?
        public var bytes: Int?
        public var completedAt: Date?

        public init() {}

        public var isFinished: Bool { completedAt != nil || conditions["Failed"]?.isTrue == true }

        /// Forgets a job that ended without a backup, and returns whether another is tried.
        public mutating func abandonJob(_ cause: String) -> Outcome {
            (job, backup) = (nil, nil)
            let count = attempts ?? 0
            return count < Self.attemptsMax
                ? Outcome(.retrying, "attempt \(count) of \(Self.attemptsMax) failed: \(cause)")
                : Outcome(.failed, "\(count) attempts failed, the last with: \(cause)")
        }
    }
}
