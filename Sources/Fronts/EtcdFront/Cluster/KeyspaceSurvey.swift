internal import MartletController
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// The state of one keyspace, from this node's replica or else from a holder's.
struct KeyspaceState: Sendable {
    var summary: KeyspaceSummary

    /// Whether the keyspace is on every member and is halted, so that it cannot take a new one.
    var isHalted: Bool
}

/// Collects the state of keyspaces from all shards, for a call on the home shard.
///
/// Each shard answers only once it has the home shard's current metadata. A survey is therefore also a
/// barrier: after it, every shard knows which keyspaces exist.
final class KeyspaceSurvey {
    private var states: [KeyspaceState] = []
    private var missingShardCount: Int
    private let completion: ([KeyspaceState]) -> Void

    /// Calls `completion` with the state of each of `keyspaces`, in no particular order.
    static func run(
        _ keyspaces: [KeyspaceRecord],
        _ context: ShardContext,
        completion: @escaping ([KeyspaceState]) -> Void
    ) {
        precondition(context.isHome, "only the home shard has the current metadata")
        let survey = KeyspaceSurvey(shardCount: context.router.shardCount, completion)
        let version = context.shard.metadataVersion
        for target in context.router.shards {
            let owned = keyspaces.filter { context.owner(of: $0.group) == target }
            context.ask(target) { front, reply in
                guard target != .home else { return Self.collect(owned, on: front, reply) }
                front.context.awaitMetadata(version: version) { [unowned front] in
                    Self.collect(owned, on: front, reply)
                }
            } completion: {
                survey.add($0)
            }
        }
    }

    private init(shardCount: Int, _ completion: @escaping ([KeyspaceState]) -> Void) {
        missingShardCount = shardCount
        self.completion = completion
    }

    private func add(_ part: [KeyspaceState]) {
        states += part
        missingShardCount -= 1
        if missingShardCount == 0 { completion(states) }
    }

    /// Runs on the shard that owns the keyspaces; one that no holder reports on has an empty summary.
    private static func collect(
        _ keyspaces: [KeyspaceRecord],
        on front: EtcdFront,
        _ completion: @escaping ([KeyspaceState]) -> Void
    ) {
        let (shard, locator) = (front.context.shard, KeyspaceLocator(front.context))
        let results = ResultCollector(count: keyspaces.count, completion: completion)
        for (slot, record) in keyspaces.enumerated() {
            let (group, identity) = (record.group, shard.metadata?.identity(of: record))
            let (isPlaced, quota) = (locator.isPlaced(group), shard.quotaBytes(of: group))
            guard isPlaced, !locator.hasUsableReplica(of: group) else {
                let summary = KeyspaceSummary(
                    record,
                    identity,
                    KeyspaceReport(of: group, on: shard),
                    quota
                )
                let isHalted = !isPlaced && shard.isHalted(group)
                results.set(KeyspaceState(summary: summary, isHalted: isHalted), at: slot)
                continue
            }
            front.forwarding.inspector.inspect(group, isLinearizable: false) { report in
                let summary = KeyspaceSummary(record, identity, report ?? KeyspaceReport(), quota)
                results.set(KeyspaceState(summary: summary, isHalted: false), at: slot)
            }
        }
    }
}

extension KeyspaceSummary {
    fileprivate init(
        _ record: KeyspaceRecord,
        _ identity: String?,
        _ report: KeyspaceReport,
        _ quotaBytes: Int?
    ) {
        self.init(
            name: record.name,
            group: record.group.number,
            leader: report.leader?.number ?? 0,
            revision: report.revision,
            bytes: report.byteCount,
            isImporting: report.isImporting,
            alarms: report.alarms,
            quotaBytes: Int64(quotaBytes ?? -1),
            memoryBytes: report.memoryByteCount
        )
        if let identity, let origin = report.origin { self.identity = "\(identity)/\(origin)" }
    }
}
