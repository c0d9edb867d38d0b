internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Maps keyspace names to groups, with the same result on every shard as on the home shard.
///
/// The other shards' metadata can be a moment behind. So the first use of a keyspace on a shard, and
/// any unknown name, is checked with the home shard and with the keyspace's owner.
final class KeyspaceResolver {
    private struct Name: Hashable, Sendable {
        var tenant: TenantID
        var local: String
    }

    private let context: ShardContext

    /// The groups that their owners are known to serve.
    private(set) var confirmed: Set<GroupID> = []

    /// The results of `lookUp` as of `metadataVersion`, so that a call need not build a qualified name.
    private var groups: [Name: GroupID] = [:]
    private var metadataVersion: UInt64 = 0

    init(_ context: ShardContext) { self.context = context }

    /// The group of one of the tenant's keyspaces, or nil if `resolve` must ask other shards.
    ///
    /// No name means `default`.
    func lookUp(_ name: String?, of tenant: TenantID = .default) throws(GRPCStatus) -> GroupID? {
        guard name != nil || tenant != .default else { return .defaultKeyspace }
        let name = Name(tenant: tenant, local: name ?? KeyspaceName.ofDefault)
        if metadataVersion != context.shard.metadataVersion
            || groups.count >= Limits.cachedCallersMax
        {
            (groups, metadataVersion) = ([:], context.shard.metadataVersion)
        }
        if let group = groups[name] { return group }
        let group = try find(name)
        groups[name] = group
        return group
    }

    /// Calls `completion` once on this shard, possibly before returning.
    func resolve(
        _ name: String?,
        of tenant: TenantID = .default,
        completion: @escaping (Result<GroupID, GRPCStatus>) -> Void
    ) {
        do throws(GRPCStatus) {
            if let group = try lookUp(name, of: tenant) { return completion(.success(group)) }
        } catch {
            return completion(.failure(error))
        }
        let name = Name(tenant: tenant, local: name ?? KeyspaceName.ofDefault)
        context.ask(.home) { front, reply in
            Self.confirm(name, front.context, reply: reply)
        } completion: { [unowned self] (result: Result<GroupID, GRPCStatus>) in
            if case .success(let group) = result { noteConfirmed(group) }
            completion(result)
        }
    }

    /// Forgets deleted keyspaces once they are the majority, which takes constant time on average.
    private func noteConfirmed(_ group: GroupID) {
        if let image = context.shard.metadata, confirmed.count > 2 * image.keyspaces.count {
            confirmed = confirmed.filter { !image.hasGiven($0) || image.keyspace(of: $0) != nil }
        }
        confirmed.insert(group)
    }

    /// A valid name has no slash, so it cannot select the keyspace of another tenant.
    private func find(_ name: Name) throws(GRPCStatus) -> GroupID? {
        if name.tenant == .default, name.local == KeyspaceName.ofDefault { return .defaultKeyspace }
        guard KeyspaceName.isUsable(name.local) else { throw ErrorMapping.malformed(name.local) }
        let group = Self.group(named: name, context)
        if let group, !context.owns(group) { return confirmed.contains(group) ? group : nil }
        if let group, Self.isServed(group, context) { return group }
        if context.isHome, group == nil { throw ErrorMapping.unknown(keyspace: name.local) }
        return nil
    }

    private static func group(named name: Name, _ context: ShardContext) -> GroupID? {
        guard let image = context.shard.metadata, let tenant = image.tenancy[name.tenant] else {
            return nil
        }
        return image.keyspace(named: tenant.qualify(name.local))?.group
    }

    /// Whether the group's owner has a replica of the keyspace, or knows which nodes have one.
    private static func isServed(_ group: GroupID, _ owner: ShardContext) -> Bool {
        owner.shard.keyspace(group) != nil || KeyspaceLocator(owner).isPlaced(group)
    }

    /// On the home shard, replies with the keyspace's group once its owner has it.
    private static func confirm(
        _ name: Name,
        _ home: ShardContext,
        reply: @escaping (Result<GroupID, GRPCStatus>) -> Void
    ) {
        guard let group = group(named: name, home) else {
            return reply(.failure(ErrorMapping.unknown(keyspace: name.local)))
        }
        let version = home.shard.metadataVersion
        home.ask(home.owner(of: group)) { front, reply in
            let owner = front.context
            guard !Self.isServed(group, owner) else { return reply(true) }
            owner.awaitMetadata(version: version) { reply(Self.isServed(group, owner)) }
        } completion: { (isServed: Bool) in
            // A node opens no new replica while it replays the metadata.
            reply(isServed ? .success(group) : .failure(ErrorMapping.notCaughtUp))
        }
    }
}
