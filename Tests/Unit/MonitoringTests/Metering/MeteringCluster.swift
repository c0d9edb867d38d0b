import MartletController
import MartletEnvironment
import MartletGroups
import MartletModel
import MartletNodeRuntime
import MartletStreams
import MartletSystemEnvironment
import Testing

@testable import MartletMonitoring

/// Gives a test a shard's context, and copies the shard's records as they are applied.
final class ObserverFront: ProtocolFront {
    let context: FrontContext
    private(set) var values: [GroupID: [ByteSlice]] = [:]
    let connectionCount = 0

    init(_ context: FrontContext) { self.context = context }

    func deliver(_ effects: ShardEffects) {
        for group in effects.advancedGroups {
            let next = Offset(Int64(values[group]?.count ?? 0))
            let read = try? context.shard.partition(group)?
                .read(from: next, bytesMax: 1 << 30, isolation: .readUncommitted)
            for batch in read?.batches ?? [] {
                var records = (try? RecordBatch(batch.received))?.records
                while let value = try? records?.next()?.value {
                    values[group, default: []].append(value)
                }
            }
        }
    }

    func advance(to now: Instant) {}
    func flush() {}
    func beginShutdown() {}
}

/// In-memory nodes with metering fronts.
final class MeteringCluster {
    private(set) var nodes: [InMemoryNode] = []

    /// Decides how many copies of a frame arrive.
    var copies: (_ source: NodeID, _ target: NodeID) -> Int = { _, _ in 1 }

    init(size: Int = 3, shardCount: Int = 1, settings: ShardSettings = ShardSettings()) throws {
        let ids = (1...size).map { NodeID(UInt64($0)) }
        for id in ids {
            var runtime = RuntimeSettings.inMemory(id, of: ids)
            runtime.record.kafkaAddress = "127.0.0.1:9092"
            let metering = MeteringFront.factory(
                nodeName: "n\(id.number)",
                usageIntervalNanoseconds: 5_000_000_000
            )
            let node = InMemoryNode(
                runtime,
                shardCount: shardCount,
                shardSettings: settings,
                random: SystemRandomSource(),
                fronts: [metering, { ObserverFront($0) }]
            )
            node.send = { [unowned self] frame, target in
                for _ in 0..<copies(id, target) {
                    nodes[Int(target.number) - 1].runtime.receive(frame.joined, from: id)
                }
            }
            nodes.append(node)
        }
        try wait { image?.isPlacementEnabled == true }
    }

    var image: MetadataImage? { nodes[0].home.metadata }

    /// Requires authentication, and waits until every node knows the leaders of both topics.
    func secure() throws {
        change(.authenticationSet(isRequired: true, admins: ["root"]))
        try wait {
            SystemLog.allCases.allSatisfy { log in
                nodes.allSatisfy { leader(of: log, on: $0) != nil }
            }
        }
    }

    func change(_ change: TenancyChange) {
        nodes[0].home.propose(.tenancyChanged(change))
        pass(ticks: 4)
    }

    func leader(of log: SystemLog, on node: InMemoryNode) -> NodeID? {
        node.home.metadata.flatMap(log.group(in:)).flatMap { node.home.leader(of: $0)?.node }
    }

    func context(of node: Int, shard: Int = 0) -> FrontContext {
        nodes[node].front(ObserverFront.self, on: ShardID(shard)).context
    }

    func record(_ resource: String, on node: Int, _ outcome: AuditEvent.Outcome = .succeeded) {
        nodes[node].runtime.audit.record(.sample(resource, outcome))
    }

    /// The records that one node has applied.
    func values(of log: SystemLog, on node: Int = 0) -> [ByteSlice] {
        guard let group = image.flatMap(log.group(in:)) else { return [] }
        let owner = nodes[node].home.owner(of: group)
        return nodes[node].front(ObserverFront.self, on: owner).values[group] ?? []
    }

    /// The audit records of one node, whose chain must be intact.
    func verifiedEvents(on node: Int = 0) throws -> [AuditRecord] {
        var verifier = AuditVerifier()
        return try values(of: .audit, on: node).map {
            try verifier.add($0)
            return try #require(AuditRecord(json: $0))
        }
    }

    func usage(on node: Int = 0) -> [UsageReport.Row] {
        var report = UsageReport()
        for record in values(of: .usage, on: node).compactMap(UsageRecord.init(json:)) {
            report.add(record)
        }
        return report.rows
    }

    func pass(ticks: Int) {
        for _ in 0..<ticks {
            for node in nodes { node.tick() }
            repeat {
                for node in nodes {
                    node.settle()
                    node.workers.runAll()
                }
            } while nodes.contains(where: \.hasWork)
        }
    }

    func wait(
        sourceLocation: SourceLocation = #_sourceLocation,
        until condition: () -> Bool
    ) throws {
        for _ in 0..<1_200 where !condition() { pass(ticks: 1) }
        let holds = condition()
        try #require(holds, sourceLocation: sourceLocation)
    }
}

extension AuditEvent {
    static func sample(
        _ resource: String,
        _ outcome: Outcome = .succeeded,
        by identity: Identity = Identity(user: "alice"),
        at time: Int64 = 1_700_000_000_000
    ) -> AuditEvent {
        AuditEvent(
            time: time,
            identity: identity,
            host: "127.0.0.1",
            api: .kafka,
            action: "CreateTopics",
            resource: resource,
            outcome: outcome
        )
    }
}
