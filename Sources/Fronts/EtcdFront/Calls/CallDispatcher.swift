internal import Access
internal import Bytes
internal import Controller
internal import EtcdWire
internal import Groups
internal import HTTP2Wire
internal import Keyspace
internal import Model
internal import Sessions

/// Admits the calls that execute on one shard, and passes their events to the right handler.
final class CallDispatcher {
    let calls: ActiveCalls
    let recipes: RecipeRunner
    let watch: WatchHandler
    let forwarder: CallForwarder

    private let context: ShardContext
    private let authenticator: Authenticator
    private let locator: KeyspaceLocator
    private let timers: CallTimers
    private let responses: ResponseWriter
    private let kv: KVHandler
    private let cluster: ClusterHandler

    /// The handler of each method, indexed by the method's raw value.
    private let handlers: [any CallHandler]

    /// Cluster management requests that wait for a linearizable read of the default keyspace.
    ///
    /// The control group does not authorize its commands, so this node must. A node that has just
    /// joined may not know yet that authentication is enabled.
    private var managementRequests = SlotMap<ByteSlice>()

    init(_ calls: ActiveCalls, _ sender: NoteSender) {
        self.calls = calls
        context = calls.context
        authenticator = Authenticator(context)
        locator = KeyspaceLocator(context)
        forwarder = CallForwarder(calls, authenticator, sender)
        timers = CallTimers(calls)
        responses = ResponseWriter(calls)
        recipes = RecipeRunner(calls)
        kv = KVHandler(calls, responses)
        watch = WatchHandler(calls)
        cluster = ClusterHandler(calls)
        let byFamily: [APIFamily: any CallHandler] = [
            .kv: kv, .watch: watch, .cluster: cluster,
            .lease: LeaseHandler(calls, responses, authenticator),
            .auth: AuthHandler(calls, responses),
            .maintenance: MaintenanceHandler(calls, responses),
            .keyspaces: KeyspacesHandler(calls, responses),
            .kafkaUsers: KafkaUsersHandler(calls, responses),
            .tenants: TenantsHandler(calls, responses),
            .concurrency: ConcurrencyHandler(calls, recipes),
            .health: HealthHandler(calls),
            .reflection: ReflectionHandler(calls),
        ]
        handlers = EtcdMethod.allCases.compactMap { byFamily[$0.family] }
        precondition(handlers.count == EtcdMethod.allCases.count, "an API family has no handler")
        calls.onRelease = { [unowned self] in release($0) }
    }

    /// Admits a call and returns its ID, or ends its session half with an error and returns nil.
    @discardableResult
    func open(_ head: CallHead, _ metadata: some CallMetadata, from origin: CallOrigin) -> SlotID? {
        let role = origin.role
        if head.group != .defaultKeyspace, role == .local, head.method.needsReplica,
            locator.shouldForward(head.group)
        {
            return forward(head, StoredCallMetadata(metadata, for: head.method), from: origin)
        }
        let call: Call
        do throws(GRPCStatus) {
            let caller = try authenticator.authenticate(head, metadata)
            if !context.hasLeader(head.group), metadata.requiresLeader {
                throw ErrorMapping.noLeader
            }
            let request = try admit(head, caller.identity)
            call = calls.insert(head, caller.login, request, as: role, from: origin)
        } catch {
            calls.end(origin, error)
            return nil
        }
        timers.trackDeadline(of: call)
        if head.method.streamsResponses, metadata.requiresLeader { timers.requireLeader(for: call) }
        if head.group != .defaultKeyspace, head.method.family == .cluster {
            cluster.setAuthority(metadata.keyspaceAuthority, of: call)
        }
        if head.method.streamsRequests {
            handler(of: call).beginStream(call, token: metadata.token)
            // Some clients wait for the headers before they send a request.
            calls.sendHeaders(call)
        }
        return call.id
    }

    /// Handles a request that lies in a local session's input; only the KV service avoids a copy.
    func receive(_ id: SlotID, inPlace message: UnsafeRawBufferPointer) {
        guard let call = calls[id] else { return }
        if call.method.family == .kv, call.role == .local {
            return kv.receive(call, inPlace: message)
        }
        receive(call, ByteSlice(copying: message))
    }

    /// Handles a message from a session on another shard.
    func receive(_ input: CallInput, from address: CallAddress) {
        if input.cost > 0 { context.budgets.requestsInTransit.release(input.cost) }
        if case .open(let head, let metadata) = input {
            open(head, metadata, from: .remote(address))
            return
        }
        guard let call = calls[address] else { return }
        switch input {
        case .open: return
        case .message(let message):
            // A proposal's timestamp must not be older than its request, or a lease would end early.
            context.readClock()
            receive(call, message)
        case .halfClose: halfClose(call.id)
        case .credit(let count): if calls.credit(call, byteCount: count) { resume(call.id) }
        case .cancel: calls.cancel(call.id)
        }
    }

    /// Handles a request that has its own storage.
    func receive(_ call: Call, _ message: ByteSlice) {
        guard call.method.right == .rootOfCluster else {
            return handler(of: call).receive(call, message)
        }
        // As on the Kafka port, a node without a quorum answers lists from its own metadata.
        if call.method == .listKeyspaces || call.method == .listUsers, context.lacksQuorum {
            guard calls.requireRoot(call, in: .defaultKeyspace) else { return }
            return handler(of: call).complete(call, .readable)
        }
        managementRequests.insert(message, for: call.id)
        calls.requestRead(call, of: .defaultKeyspace)
    }

    func halfClose(_ id: SlotID) {
        if let call = calls[id] { handler(of: call).halfClose(call) }
    }

    /// The call's client is ready for more.
    func resume(_ id: SlotID) {
        guard let call = calls[id] else { return }
        responses.resume(call)
        handler(of: call).resume(call)
    }

    func complete(_ id: SlotID, _ result: CompletionResult) {
        guard let call = calls[id] else { return }
        if calls.isRaisingAlarm(call) { return calls.fail(call, KeyspaceError.noSpace) }
        guard let request = managementRequests.remove(id) else {
            return handler(of: call).complete(call, result)
        }
        guard case .readable = result else { return calls.fail(call, ifFailed: result) }
        if calls.requireRoot(call, in: .defaultKeyspace) {
            handler(of: call).receive(call, request)
        }
    }

    func deliver(_ deliveries: [WatchDelivery]) {
        guard !deliveries.isEmpty else { return }
        watch.deliver(deliveries)
        recipes.deliver(deliveries)
    }

    func tick() {
        timers.tick()
        watch.tick()
        recipes.tick()
        cluster.tick()
        forwarder.tick()
        authenticator.tick()
    }

    /// Cleans up after replicas that have left this shard, and ends the calls of dropped keyspaces.
    func drop(_ groups: [GroupID]) {
        let deleted = groups.filter { !locator.isPlaced($0) }
        for call in calls.all where deleted.contains(call.group) && call.method != .dropKeyspace {
            calls.end(call, ErrorMapping.keyspaceGone)
        }
        recipes.drop(groups)
    }

    /// Ends the calls that would never end by themselves.
    func beginShutdown() {
        for call in calls.all where calls.isActive(call) { handler(of: call).shutDown(call) }
    }

    private func handler(of call: Call) -> any CallHandler {
        call.role == .forwarding ? forwarder : handlers[Int(call.method.rawValue)]
    }

    /// Admits a call for relaying; the node that executes it authenticates it and checks for a leader.
    private func forward(
        _ head: CallHead,
        _ metadata: StoredCallMetadata,
        from origin: CallOrigin
    ) -> SlotID? {
        do throws(GRPCStatus) {
            let request = try admit(head, .anonymous)
            let call = calls.insert(head, .none, request, as: .forwarding, from: origin)
            timers.trackDeadline(of: call)
            forwarder.begin(call, metadata)
            return call.id
        } catch {
            calls.end(origin, error)
            return nil
        }
    }

    private func admit(
        _ head: CallHead,
        _ identity: Identity
    ) throws(GRPCStatus) -> RequestContext {
        do throws(AdmissionError) {
            return try context.admission.admit(
                identity,
                timeoutNanoseconds: head.timeoutNanoseconds,
                at: head.arrivedAt
            )
        } catch {
            switch error {
            case .shuttingDown: throw ErrorMapping.stopped
            case .authenticationRequired, .tenantUnavailable:
                throw ErrorMapping.status(of: .access(.notLoggedIn))
            }
        }
    }

    private func release(_ call: Call) {
        timers.release(call)
        responses.release(call)
        managementRequests.remove(call.id)
        handler(of: call).release(call)
    }
}
