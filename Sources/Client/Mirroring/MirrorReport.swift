internal import MartletClientCore

/// The state of a target's copies, read from the two clusters and not from a running mirror.
public struct MirrorReport: Sendable {
    public enum State: String, Sendable {
        /// The source has it, and the target does not yet.
        case pending

        /// The keys of a keyspace are not those of any one source revision.
        case incomplete

        /// The target is a consistent, read-only copy.
        case mirrored

        /// It is not a copy, or cannot be continued; see the problem.
        case blocked
        case promoted
    }

    /// A partition's offsets, or a keyspace's revisions, in the source's numbers.
    public struct Position: Sendable {
        /// Nil for a keyspace.
        public var partition: Int32?
        public var copied: Int64

        /// Nil if the source is unreachable and no mirror has recorded it.
        public var sourceEnd: Int64?

        public var lag: Int64? { sourceEnd.map { max(0, $0 - copied) } }
    }

    /// A topic or a keyspace.
    public struct Copy: Sendable {
        public enum Kind: String, Sendable { case topic, keyspace }

        public let kind: Kind
        public let name: String
        public var state: State
        public var problem: String?
        public var positions: [Position] = []

        /// When a mirror recorded the source's ends, in milliseconds since 1970; nil if they are current.
        public var recordedAt: Int64?

        /// Whether there is a copy that a promotion would change.
        public var isPromotable = false
        var isTranslated = false

        /// Offsets or revisions that are not copied; nil if that is unknown.
        public var lag: Int64? {
            let lags = positions.compactMap(\.lag)
            return lags.isEmpty || lags.count < positions.count ? nil : lags.saturatingSum
        }
    }

    /// A consumer group or share group with offsets that are not copied yet.
    public struct Group: Sendable {
        public let name: String
        public let partitionsBehind: Int

        /// Whether it has members on the target, so that its offsets are left alone.
        public let isActive: Bool
    }

    public var copies: [Copy] = []
    public var groups: [Group] = []

    /// Why the source could not be read; nil if it could.
    public var sourceProblem: String?

    /// Whether the target has everything that the source had when it was read.
    public var isCaughtUp: Bool {
        sourceProblem == nil && !copies.isEmpty && groups.allSatisfy(\.isActive)
            && copies.allSatisfy { $0.state == .promoted || $0.state == .mirrored && $0.lag == 0 }
    }

    /// Reads both clusters, of which only the target must be reachable.
    public init(_ settings: MirrorSettings) async throws {
        let selectsAll = settings.topics == nil && settings.keyspaces.isEmpty
        if let port = settings.target.kafka, selectsAll || settings.topics != nil {
            try await port.withKafka {
                try await TopicInspector(settings: settings, target: $0).inspect(into: &self)
            }
        }
        if let port = settings.target.etcd, selectsAll || !settings.keyspaces.isEmpty {
            try await KeyspaceInspector(settings: settings, target: port).inspect(into: &self)
        }
    }
}

extension MirrorReport {
    /// Runs `body` with the source's port, and returns nil after recording why that failed.
    mutating func readSource<Value>(
        _ port: ClusterAddress.Port?,
        _ body: (ClusterAddress.Port) async throws -> Value
    ) async -> Value? {
        guard sourceProblem == nil else { return nil }
        guard let port else {
            sourceProblem = "no source was given"
            return nil
        }
        do {
            return try await body(port)
        } catch {
            sourceProblem = explain(error)
            return nil
        }
    }
}
