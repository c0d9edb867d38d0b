internal import Controller
internal import Groups
internal import Keyspace
internal import KeyspaceModel
internal import Model
internal import Sessions

/// The state of one keyspace on the shard that owns it.
struct KeyspaceState: Sendable {
    var summary: KeyspaceSummary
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
            guard target != .home else {
                survey.add(owned.map { state(of: $0, on: context.shard) })
                continue
            }
            context.ask(target) { front, reply in
                let shard = front.context.shard
                front.context.awaitMetadata(version: version) {
                    reply(owned.map { state(of: $0, on: shard) })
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

    private static func state(of record: KeyspaceRecord, on shard: Shard) -> KeyspaceState {
        let keyspace = shard.keyspace(record.group)?.keyspace
        let summary = KeyspaceSummary(
            name: record.name,
            group: record.group.number,
            leader: shard.status(record.group)?.leader?.number ?? 0,
            revision: keyspace?.revision.number ?? 0,
            bytes: Int64(keyspace?.byteCount ?? 0)
        )
        return KeyspaceState(summary: summary, isHalted: shard.isHalted(record.group))
    }
}
