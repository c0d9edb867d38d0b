public import MartletGroups
internal import MartletKeyspace
public import MartletModel
public import MartletNodeRuntime

// EtcdFront serves the etcd v3 API. A node has one instance per shard, and it keeps no durable state.
//
// A call has two halves. The session half lives on the connection's shard, and the executing half on
// the shard that owns the keyspace. If those are the same shard, a put takes no hop, task or promise:
//
//     EtcdSession → ClientConnection → CallDispatcher → KVHandler → Shard.propose
//     … turn, sync, majority, turn …
//     EtcdFront.deliver → KVHandler → ActiveCalls → ClientConnection → EtcdSession → one flush
//
// Otherwise `CallInput` and `CallOutput` messages connect the two halves. If the node has no replica of
// the keyspace, the executing half is a `CallForwarder`, which relays the call to a node that has one.
//
//   Sessions/    HTTP/2, HTTP/1 and direct sessions, and the routing of their calls
//   Calls/       the executing half: admission, dispatch, deadlines and flow control
//   Handlers/    one handler per API family
//   Forwarding/  calls and health checks for keyspaces on other nodes
//   Responses/   large and streamed responses
//   Access/      callers, tokens and the rights that methods need
//   Recipes/     the state machines of locks and elections
//   Gateway/     JSON requests and responses
//   Probes/      /version, /health, /livez, /readyz and /metrics

/// The etcd API on one shard; it and its sessions are used only on that shard's thread.
public final class EtcdFront: ProtocolFront {
    let context: ShardContext
    let dispatcher: CallDispatcher
    let connections: ConnectionRegistry
    let resolver: CallResolver
    let probes: ProbeHandler
    let forwarding: ForwardingService
    private let identifier: CallerIdentifier

    /// `budgets` must be the same instance on every shard of the node.
    public init(_ host: FrontContext, settings: EtcdFrontSettings, budgets: EtcdBudgets) {
        context = ShardContext(host, settings: settings, budgets: budgets)
        connections = ConnectionRegistry(budgets)
        let sender = NoteSender(context: context, peers: host.peers)
        let inspector = KeyspaceInspector(sender)
        dispatcher = CallDispatcher(ActiveCalls(context, connections), sender)
        forwarding = ForwardingService(dispatcher, sender, inspector)
        let keyspaces = KeyspaceResolver(context)
        identifier = CallerIdentifier(context)
        resolver = CallResolver(context, keyspaces, identifier)
        probes = ProbeHandler(context, keyspaces, identifier, inspector)
        context.router.attach(self)
        if host.shard.id == .home { host.memoryGauges.add { budgets.memoryGauges } }
    }

    /// Returns the factory for the fronts of one node, which share their budgets.
    public static func factory(_ settings: EtcdFrontSettings) -> FrontFactory {
        let budgets = EtcdBudgets(settings)
        return { EtcdFront($0, settings: settings, budgets: budgets) }
    }

    /// The client connections, and during a shutdown also the links with other nodes' unfinished calls.
    public var connectionCount: Int {
        connections.count + (context.isShuttingDown ? forwarding.inbound.busyCount : 0)
    }

    /// Answers a request for `/version`, `/health`, `/livez`, `/readyz` or `/metrics`.
    ///
    /// The request is one of the HTTP port, which has no authentication. Any other path gets 404.
    /// `reply` is called once on this shard, possibly before this returns.
    public func probe(_ request: ProbeRequest, reply: @escaping (ProbeResponse) -> Void) {
        probes.respond(to: request, from: nil, reply: reply)
    }

    public func advance(to now: Instant) {
        context.advance(to: now)
        context.sync.tick()
        context.gate.tick()
        identifier.tick()
        dispatcher.tick()
        forwarding.tick()
        connections.tick()
        flush()
    }

    public func deliver(_ effects: ShardEffects) {
        context.turnEnded()
        dispatcher.endCallsOfRenamedKeyspaces()
        dispatcher.review.turnEnded()
        // This precedes the completions, whose refusals would say that the keyspace was dropped.
        if !effects.droppedGroups.isEmpty {
            forwarding.migrator.endCalls(ofMoved: effects.droppedGroups)
        }
        if !effects.completions.isEmpty || !effects.watches.isEmpty {
            context.refreshLeadership()
            context.readClock()
            for completion in effects.completions {
                let id = SlotID(number: completion.waiter.request)
                switch completion.waiter.client {
                case WaiterClient.calls: dispatcher.complete(id, completion.result)
                case WaiterClient.recipes: dispatcher.recipes.complete(id, completion.result)
                case WaiterClient.probes: probes.complete(id, completion.result)
                case WaiterClient.inspections: forwarding.inspector.complete(id, completion.result)
                case WaiterClient.metadata: context.sync.complete(id, completion.result)
                case WaiterClient.operations: context.operations.complete(completion)
                default: continue
                }
            }
            dispatcher.deliver(effects.watches)
        }
        if !effects.droppedGroups.isEmpty { dispatcher.drop(effects.droppedGroups) }
        context.gate.turnEnded()
        flush()
    }

    public func flush() {
        connections.flush()
        forwarding.flush()
    }

    public func beginShutdown() {
        guard !context.isShuttingDown else { return }
        context.beginShutdown()
        dispatcher.beginShutdown(except: forwarding.migrator.outlivesShutdown)
        forwarding.inbound.beginShutdown()
        for connection in connections.all { connection.beginShutdown() }
        flush()
    }

    public func close() {
        for connection in connections.all where connection.isDirect { connection.evict() }
        context.discardCallbacks()
    }

    public func finishShutdown() {
        forwarding.inbound.finishShutdown()
        for connection in connections.all { connection.finishShutdown() }
        flush()
    }

    public func writeMetrics(into page: inout Exposition) {
        if context.isHome {
            page.write(.serverVersion, labelled: ServerVersion.etcd)
            page.write(.clusterVersion, labelled: String(ServerVersion.cluster.dropLast(2)))
            page.write(.serverID, labelled: String(context.shard.node.number, radix: 16))
            probes.counters.write(into: &page)
        }
        page.write(.connections, UInt64(connections.count))
        context.counters.write(into: &page)
    }

    public var traffic: TrafficTable { context.traffic }
}
