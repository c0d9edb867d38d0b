internal import Controller
internal import Groups
internal import Model
internal import Sessions

/// Maps keyspace names to groups, with the same result on every shard as on the home shard.
///
/// The other shards' metadata can be a moment behind. So the first use of a keyspace on a shard, and
/// any unknown name, is checked with the home shard and with the keyspace's owner.
final class KeyspaceResolver {
    private let context: ShardContext

    /// The groups that their owners are known to serve.
    private var confirmed: Set<GroupID> = []

    init(_ context: ShardContext) { self.context = context }

    /// The keyspace's group, or nil if `resolve` must ask other shards.
    ///
    /// No name means `default`.
    func lookUp(_ name: String?) throws(GRPCStatus) -> GroupID? {
        guard let name, name != KeyspaceName.ofDefault else { return .defaultKeyspace }
        guard KeyspaceName.isSound(name) else { throw ErrorMapping.malformed(name) }
        let group = context.shard.metadata?.keyspace(named: name)?.group
        if let group, !context.owns(group) { return confirmed.contains(group) ? group : nil }
        if let group, Self.isServed(group, context) { return group }
        if context.isHome { throw ErrorMapping.unknown(keyspace: name) }
        return nil
    }

    /// Calls `completion` once on this shard, possibly before returning.
    func resolve(_ name: String?, completion: @escaping (Result<GroupID, GRPCStatus>) -> Void) {
        do throws(GRPCStatus) {
            if let group = try lookUp(name) { return completion(.success(group)) }
        } catch {
            return completion(.failure(error))
        }
        let name = name ?? KeyspaceName.ofDefault
        context.ask(.home) { front, reply in
            Self.confirm(name, front.context, reply: reply)
        } completion: { [unowned self] (group: GroupID?) in
            guard let group else {
                return completion(.failure(ErrorMapping.unknown(keyspace: name)))
            }
            confirmed.insert(group)
            completion(.success(group))
        }
    }

    /// Whether the group's owner has a replica of the keyspace, or knows which nodes have one.
    private static func isServed(_ group: GroupID, _ owner: ShardContext) -> Bool {
        owner.shard.keyspace(group) != nil || KeyspaceLocator(owner).isPlaced(group)
    }

    /// On the home shard, replies with the keyspace's group once its owner has it.
    private static func confirm(
        _ name: String,
        _ home: ShardContext,
        reply: @escaping (GroupID?) -> Void
    ) {
        guard let group = home.shard.metadata?.keyspace(named: name)?.group else {
            return reply(nil)
        }
        let version = home.shard.metadataVersion
        home.ask(home.owner(of: group)) { front, reply in
            let owner = front.context
            guard !Self.isServed(group, owner) else { return reply(true) }
            owner.awaitMetadata(version: version) { reply(Self.isServed(group, owner)) }
        } completion: { (exists: Bool) in
            reply(exists ? group : nil)
        }
    }
}
