internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Runs the admin API's commands, which are authorized, limited and audited like any other.
struct LocalCache: Sendable {
    let runtime: NodeRuntime

    @discardableResult
    func run(
        _ command: Command,
        _ arguments: [ByteSlice] = [],
        as caller: Caller
    ) async throws(APIError) -> Reply {
        let commands = [(command, arguments)]
        return try await run(commands, as: caller.identity, from: caller.host, on: caller.node)[0]
    }

    /// Returns a reply for each command, or throws the first error among them.
    func run(
        _ commands: [LocalCall.Invocation],
        as identity: Identity,
        from host: String,
        on node: LocalNode
    ) async throws(APIError) -> [Reply] {
        guard await node.metadata()?.cache.members.isEmpty == false else {
            throw APIError(
                .conflict,
                "no node holds the cache: start the nodes with --resp HOST:PORT"
            )
        }
        let (results, sink) = AsyncStream.makeStream(of: [Reply].self)
        runtime.execute(on: .home, with: CacheFront.self) { front in
            LocalCall(commands, on: front) { sink.yield($0) }.start(as: identity, from: host)
        }
        let replies = await results.first { _ in true } ?? []
        for case .error(let text) in replies { throw APIError(command: CommandError(text)) }
        guard replies.count == commands.count else {
            throw APIError(.unavailable, "the cache closed the connection")
        }
        return replies
    }

    /// Aborts every `WATCH` that is registered in a prefix's partitions, which no rule needs to name.
    func endWatches(in prefix: DurablePrefix, of tenant: TenantID) async throws {
        let link: PartitionLink = PartitionLink(of: tenant) { [runtime] body in
            runtime.execute(on: .home, with: CacheFront.self) { body($0) }
        }
        try await link.complete(in: prefix.partitions) { _ in .unwatch }
    }

    /// Has the other nodes read a tenant's rules before its next command; false if one has not answered.
    ///
    /// A node of 0.2.0 cannot be asked, and only follows its watch.
    func announceRules(of tenant: TenantID) async -> Bool {
        let (results, sink) = AsyncStream.makeStream(of: Bool.self)
        runtime.execute(on: .home, with: CacheFront.self) { front in
            let (context, plane) = (front.context, front.context.shard.controlPlane)
            let others = plane.cluster.image.members.map(\.id).filter {
                $0 != context.shard.node && !plane.monitor.isSilent($0)
            }
            guard plane.cluster.commonLevel >= .safeDefaults, !others.isEmpty else {
                sink.yield(true)
                return
            }
            context.peers.call(CacheQuery(tenant, keyspace: ""), atEach: others, attempts: 2) {
                responses in
                sink.yield(
                    zip(others, responses).allSatisfy { $1 != nil || plane.monitor.isSilent($0) }
                )
            }
        }
        return await results.first { _ in true } ?? false
    }
}

extension APIError {
    fileprivate init(command error: CommandError) {
        switch error.code {
        case .noPermission, .loginRequired:
            self.init(.forbidden, "permission denied: \(error.message.lowercased())")
        case .unavailable:
            let isRefusal = [.noLease, .noMembers, .noOwner].contains(error)
            self.init(.unavailable, error.message, outcome: isRefusal ? .notExecuted : nil)
        case .wrongType, .outOfMemory: self.init(.conflict, error.message)
        case nil: self.init(.invalidRequest, error.message)
        }
    }
}
