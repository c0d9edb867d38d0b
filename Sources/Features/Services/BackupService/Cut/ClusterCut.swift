internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// The cluster at one instant: its metadata, and the state of every group that had a leader (docs/design/backups.md).
struct ClusterCut: Sendable {
    /// How long a hold waits for the nodes: at first, and after several attempts have failed.
    private static let holdLimits = Duration.milliseconds(250)...Duration.seconds(2)
    private static let pauses = Duration.milliseconds(50)...Duration.seconds(2)

    /// After this, a cut is accepted although other groups are missing each time.
    private static let timeout = Duration.seconds(60)
    private static let parallelRequests = 64

    private enum Kind: Sendable {
        case keyspace(KeyspaceAtCut.Role)
        case partition(of: String, index: Int)
        case coordinator
    }

    /// A group, and the one by which `Omissions` knows its resource.
    private struct Part: Sendable {
        let group: GroupID
        let resource: GroupID
        let kind: Kind
    }

    private enum State: Sendable {
        case keyspace(KeyspaceAtCut)
        case partition(PartitionAtCut)
        case coordinator(CoordinatorAtCut)
        case missing(String)
    }

    let session: CutSession
    let image: MetadataImage
    private(set) var keyspaces: [GroupID: KeyspaceAtCut] = [:]
    private(set) var partitions: [GroupID: PartitionAtCut] = [:]
    private(set) var coordinators: [GroupID] = []
    private(set) var decisions: [ProducerID: CoordinatorAtCut.Decision] = [:]

    /// Why some of the coordinators are missing; nil if none is.
    private(set) var inconsistency: String?

    /// The groups that are missing, with the reasons.
    private var missing: [(part: Part, reason: String)] = []

    /// Takes cuts until one has every group that is likely to have a leader, and passes that to `body`.
    ///
    /// The resources that it lacks are added to `omissions`.
    static func take<Value>(
        of cluster: ClusterAccess,
        _ omissions: Omissions,
        _ body: (ClusterCut) async throws -> Value
    ) async throws -> Value {
        let deadline = Runtime.now + timeout
        var (limit, pause) = (holdLimits.lowerBound, pauses.lowerBound)
        var missingSince: [GroupID: Runtime.Instant] = [:]
        func isAcceptable(lacking groups: [GroupID]) -> Bool {
            let now = Runtime.now
            return now > deadline
                || groups.allSatisfy { now > (missingSince[$0] ?? now) + omissions.timeout }
        }
        while true {
            let opened = try await CutSession(cluster)
            var (session, lacking) = (opened, [GroupID]())
            let value: Value? = try await opened.withRenewals {
                try await session.take(limit: limit)
                guard let image = session.image else { return nil }
                let parts = parts(of: image, omissions)
                lacking = parts.map(\.group).filter { session.leaders[$0] == nil }
                guard isAcceptable(lacking: lacking) else { return nil }
                let cut = try await ClusterCut(session, image, parts)
                lacking = cut.missing.map(\.part.group)
                guard isAcceptable(lacking: lacking) else { return nil }
                for (part, reason) in cut.missing { omissions.add(part.resource, reason) }
                return .some(try await body(cut))
            }
            if let value { return value }
            guard session.image != nil || Runtime.now < deadline else { throw Self.noMetadata }
            let now = Runtime.now
            missingSince = Dictionary(lacking.map { ($0, missingSince[$0] ?? now) }) { $1 }
            cluster.runtime.execute(on: .home) { [lacking] in $0.shard.requestLeaders(of: lacking) }
            try await Runtime.sleep(for: pause)
            limit = min(limit * 2, holdLimits.upperBound)
            pause = min(pause * 2, pauses.upperBound)
        }
    }

    private static let noMetadata = CLIError(
        failure: "the backup found no consistent state of the cluster",
        cause: "the metadata could not be read within 2 s",
        fix: "look for slow or overloaded nodes with 'martlet doctor', and try again"
    )

    /// The groups that a backup copies, without those of resources that it has given up.
    private static func parts(of image: MetadataImage, _ omissions: Omissions) -> [Part] {
        var parts = image.coordinators.map {
            Part(group: $0.group, resource: .control, kind: .coordinator)
        }
        for tenant in image.tenancy.tenants {
            for keyspace in image.keyspaces(of: tenant) where omissions[keyspace.group] == nil {
                let kind = Kind.keyspace(keyspace.role)
                parts.append(Part(group: keyspace.group, resource: keyspace.group, kind: kind))
            }
            for topic in omissions.remainingTopics(of: tenant, in: image) {
                for (index, partition) in topic.partitions.enumerated() {
                    let kind = Kind.partition(of: topic.name, index: index)
                    parts.append(
                        Part(group: partition.group, resource: topic.firstGroup, kind: kind)
                    )
                }
            }
        }
        return parts
    }

    private init(_ session: CutSession, _ image: MetadataImage, _ parts: [Part]) async throws {
        (self.session, self.image) = (session, image)
        let states = try await parts.concurrentMap(limit: Self.parallelRequests) {
            try await Self.state(of: $0, in: session)
        }
        for (part, state) in zip(parts, states) {
            switch state {
            case .keyspace(let keyspace): keyspaces[part.group] = keyspace
            case .partition(let partition): partitions[part.group] = partition
            case .coordinator(let coordinator):
                coordinators.append(part.group)
                for decision in coordinator.decisions {
                    decisions[decision.marker.producer] = decision
                }
            case .missing(let reason):
                missing.append((part, reason))
                if case .coordinator = part.kind { inconsistency = inconsistency ?? reason }
            }
        }
    }

    private static func state(of part: Part, in session: CutSession) async throws -> State {
        do {
            switch part.kind {
            case .keyspace(let role):
                return .keyspace(try await session.describe(part.group, as: role))
            case .partition: return .partition(try await session.describe(part.group))
            case .coordinator: return .coordinator(try await session.describe(part.group))
            }
        } catch let failure as Interference {
            switch part.kind {
            case .keyspace: return .missing(failure.cause)
            case .partition(let topic, let index):
                return .missing("partition \(index) of topic \(topic) is offline: \(failure.cause)")
            case .coordinator: return .missing("a coordinator is offline: \(failure.cause)")
            }
        }
    }
}

extension KeyspaceRecord {
    var role: KeyspaceAtCut.Role {
        guard partition == nil else { return .durablePartition }
        let isOfCache = TenantName.localName(of: name) == SystemKeyspaceName.cache.rawValue
        return isOfCache ? .cacheRules : .plain
    }
}
