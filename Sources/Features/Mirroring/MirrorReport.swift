internal import MartletClientCore

/// The state of a target's copies, read from the two clusters and not from a running mirror.
///
/// Its `differences` decide the status, the metrics and whether a planned promotion may proceed.
public struct MirrorReport: Sendable {
    /// How much is compared.
    public enum Depth: Sendable {
        /// Identities, positions, group offsets and settings, which is cheap enough for polling.
        case positions

        /// Also all keys, and each partition's last record.
        case contents
    }

    /// A reason why switching to the target could lose something.
    public struct Difference: Sendable, CustomStringConvertible {
        let subject: MirrorMonitor.Subject
        let reason: String

        public var description: String { "\(subject): \(reason)" }
    }

    public enum State: String, Sendable {
        /// The source has it, and the target does not yet.
        case pending

        /// The keys of a keyspace are not those of any one source revision, or a restore fills the topic.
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
        var isBeingPromoted = false

        /// Whether equal positions prove nothing, because the copy is or was blocked or incomplete.
        var isInDoubt = false

        /// A keyspace's name on the source.
        var sourceName: String?

        /// What differs apart from the lag and the state.
        public var mismatches: [String] = []

        var subject: MirrorMonitor.Subject { .init(kind == .topic ? .topic : .keyspace, name) }

        fileprivate var differences: [String] {
            guard state != .promoted, !isBeingPromoted else { return [] }
            guard state == .mirrored else {
                return [problem ?? "the copy is \(state.rawValue)"] + mismatches
            }
            guard let lag, recordedAt == nil else {
                return ["the source's end is unknown"] + mismatches
            }
            return
                (lag == 0 ? [] : ["\(kind == .topic ? "offsets" : "revisions") not copied: \(lag)"])
                + mismatches
        }

        /// Offsets or revisions that are not copied; nil if that is unknown.
        public var lag: Int64? {
            let lags = positions.compactMap(\.lag)
            guard !lags.isEmpty, lags.count == positions.count else { return nil }
            return isInDoubt && lags.saturatingSum == 0 ? nil : lags.saturatingSum
        }

        /// The lag of one of its positions; nil if that is unknown.
        public func lag(at position: Position) -> Int64? {
            isInDoubt && position.lag == 0 ? nil : position.lag
        }
    }

    /// A consumer group or share group whose offsets or settings differ on the target.
    public struct Group: Sendable {
        public let name: String
        public let partitionsBehind: Int

        /// Whether it has members on the target, so that its offsets are left alone.
        public let isActive: Bool

        /// Partitions in which it would skip records that it has not read on the source.
        public let partitionsAhead: Int

        /// The names of a share group's settings that differ.
        let settings: [String]

        /// What differs apart from the partitions that are behind.
        public var mismatches: [String] {
            let ahead =
                "it is further on the target, and would skip records: reset it there, or exclude it"
            return (partitionsAhead > 0 ? [ahead] : [])
                + settings.map { "its setting \($0) differs" }
        }

        /// A group with members on the target has already switched.
        fileprivate var differences: [String] {
            isActive
                ? [] : (partitionsBehind > 0 ? ["its offsets are not copied yet"] : []) + mismatches
        }
    }

    public var copies: [Copy] = []
    public var groups: [Group] = []

    /// Why the source could not be read; nil if it could.
    public var sourceProblem: String?

    /// Whether the source responded, if only with a rejection; a promotion is then not a failover.
    public private(set) var isSourceUp = false

    /// What behaves differently after a switch, without standing in its way.
    public var warnings: [String] = []

    /// What selected the source's topics and keyspaces.
    var topicFilters: Set<NameFilter> = []
    var keyspaceRules: [KeyspaceRule] = []

    /// Nil if the source's topics were not read.
    var groupBaseline: GroupBaseline?

    /// Everything that differs or could not be compared.
    public var differences: [Difference] {
        var all: [Difference] = []
        for copy in copies {
            all += copy.differences.map { Difference(subject: copy.subject, reason: $0) }
        }
        for group in groups {
            all += group.differences.map {
                Difference(subject: .init(.group, group.name), reason: $0)
            }
        }
        return all
    }

    /// Whether the target has everything that the source had when it was read.
    public var isCaughtUp: Bool {
        sourceProblem == nil && !copies.isEmpty && differences.isEmpty
            && !copies.contains(where: \.isBeingPromoted)
    }

    /// Reads both clusters, of which only the target must be reachable.
    public init(_ settings: MirrorSettings, depth: Depth = .contents) async throws {
        let selectsAll = settings.topics == nil && settings.keyspaces.isEmpty
        if let port = settings.target.kafka, selectsAll || settings.topics != nil {
            try await port.withKafka {
                try await TopicInspector(settings: settings, target: $0, depth: depth).inspect(
                    into: &self
                )
            }
        }
        if let port = settings.target.etcd, selectsAll || !settings.keyspaces.isEmpty {
            try await KeyspaceInspector(settings: settings, target: port, depth: depth).inspect(
                into: &self
            )
        }
        for (index, copy) in copies.enumerated() where !copy.isBeingPromoted {
            copies[index].isInDoubt = copy.state == .blocked || copy.state == .incomplete
        }
    }
}

extension MirrorReport {
    /// Runs `body` with the source's port, and returns nil after recording why that failed.
    ///
    /// `body` may set its second argument as soon as the source has responded.
    mutating func readSource<Value>(
        _ port: ClusterAddress.Port?,
        _ body: (ClusterAddress.Port, inout Bool) async throws -> Value
    ) async -> Value? {
        guard sourceProblem == nil else { return nil }
        guard let port else {
            sourceProblem = "no source was given"
            return nil
        }
        do {
            let value = try await body(port, &isSourceUp)
            isSourceUp = true
            return value
        } catch {
            if !error.isOutage { isSourceUp = true }
            sourceProblem = explain(error)
            return nil
        }
    }
}
