internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// Admits the calls that execute on one shard, and passes their events to the right handler.
final class CallDispatcher {
    /// The families whose requests carry keys and values, which may hold any bytes, instead of names.
    private static let binaryFamilies: [APIFamily] = [.kv, .watch, .lease, .concurrency, .imports]

    let calls: ActiveCalls
    let recipes: RecipeRunner
    let watch: WatchHandler
    let forwarder: CallForwarder
    let review: AccessReview

    private let context: ShardContext
    private let authenticator: Authenticator
    private let locator: KeyspaceLocator
    private let renames: KeyspaceRenames
    private let timers: CallTimers
    let responses: ResponseWriter
    private let kv: KVHandler
    private let cluster: ClusterHandler
    private let tenants: TenantsHandler
    private let diagnostics: DiagnosticsHandler
    private let health: HealthHandler
    private var heldCalls = HeldCalls()

    /// The handler of each method, indexed by the method's raw value.
    private let handlers: [any CallHandler]

    /// Management requests that wait for linearizable reads of the default keyspace and then the metadata.
    ///
    /// The control group does not authorize its commands, so this node must, by the current users and ACLs.
    private var managementRequests = SlotMap<(message: ByteSlice, reading: GroupID)>()

    init(_ calls: ActiveCalls, _ sender: NoteSender) {
        self.calls = calls
        context = calls.context
        authenticator = Authenticator(context)
        locator = KeyspaceLocator(context)
        renames = KeyspaceRenames(context.shard)
        forwarder = CallForwarder(calls, authenticator, sender)
        timers = CallTimers(calls)
        review = AccessReview(calls)
        responses = ResponseWriter(calls)
        recipes = RecipeRunner(calls)
        kv = KVHandler(calls, responses)
        watch = WatchHandler(calls)
        cluster = ClusterHandler(calls)
        tenants = TenantsHandler(calls, responses)
        diagnostics = DiagnosticsHandler(calls, responses)
        health = HealthHandler(calls)
        let byFamily: [APIFamily: any CallHandler] = [
            .kv: kv, .watch: watch, .cluster: cluster,
            .lease: LeaseHandler(calls, responses, authenticator),
            .auth: AuthHandler(calls, responses),
            .maintenance: MaintenanceHandler(calls, responses),
            .keyspaces: KeyspacesHandler(calls, responses),
            .kafkaUsers: KafkaUsersHandler(calls, responses),
            .tenants: tenants, .diagnostics: diagnostics,
            .concurrency: ConcurrencyHandler(calls, responses, recipes),
            .imports: ImportHandler(calls),
            .health: health,
            .reflection: ReflectionHandler(calls),
        ]
        handlers = EtcdMethod.allCases.compactMap { byFamily[$0.family] }
        precondition(handlers.count == EtcdMethod.allCases.count, "an API family has no handler")
        calls.onRelease = { [unowned self] in release($0) }
        calls.pacer.resume = { [unowned self] in resume($0) }
    }

    /// Admits a call and returns its ID, or ends its session half with an error and returns nil.
    @discardableResult
    func open(
        _ head: CallHead,
        _ metadata: some CallMetadata,
        from origin: CallOrigin,
        resuming resumption: Resumption? = nil
    ) -> SlotID? {
        let role = origin.role
        if head.group != .defaultKeyspace, role == .local, head.method.needsReplica,
            locator.shouldForward(head.group)
        {
            return forward(head, StoredCallMetadata(metadata, for: head.method), from: origin)
        }
        var head = head
        head.wasCutOff = context.shard.readiness(of: head.group) == .cutOff
        let call: Call
        do throws(GRPCStatus) {
            let principal =
                if let known = resumption?.principal(
                    of: head,
                    in: context.shard.keyspace(head.group)?.keyspace.access
                ) { known } else { try authenticator.authenticate(head, metadata) }
            let request = try requestContext(head, principal.identity)
            call = calls.insert(head, principal.login, request, as: role, from: origin)
        } catch {
            if error.isDenial { calls.auditor.deny(head) }
            if let span = head.span, role != .local {
                calls.tracer.endServed(
                    span,
                    head.method,
                    by: head.caller,
                    in: head.group,
                    error.code
                )
            }
            calls.end(origin, error.isDenial ? head.method.failure(error) : error)
            return nil
        }
        guard head.method.right == .rootOfCluster || calls.authorize(call) else { return nil }
        if let status = DurableGuard(shard: context.shard).rejection(ofOpening: call) {
            calls.end(call, status)
            return nil
        }
        if !context.hasLeader(head.group), metadata.requiresLeader, resumption == nil,
            !locator.expectsLeader(of: head.group)
        {
            calls.end(call, ErrorMapping.noLeader)
            return nil
        }
        timers.trackDeadline(of: call)
        review.track(call)
        if head.method.streamsResponses, metadata.requiresLeader { timers.requireLeader(for: call) }
        if head.method.family == .cluster,
            head.group != .defaultKeyspace || context.access.isRequired
        {
            cluster.setAuthority(metadata.keyspaceAuthority, of: call)
        }
        if head.method == .setSecurity {
            tenants.setCertificateName(metadata.certificateName, of: call)
        }
        if head.method.streamsRequests {
            let token = call.login == .server ? nil : metadata.token
            guard calls.retain(token?.count ?? 0, for: call) else { return nil }
            handler(of: call).beginStream(call, token: token)
            // Some clients wait for the headers before they send a request.
            calls.sendHeaders(call)
        }
        if let resumption { movableHandler(of: call)?.takeOver(call, state: resumption.state) }
        return call.id
    }

    /// Has another replica continue a call, unless it is in the middle of a step.
    func handOver(_ call: Call) {
        guard let handler = movableHandler(of: call), let handoff = handler.handOver(call),
            let origin = calls.origin(of: call)
        else { return }
        guard handoff.state.count < ReliableStream.messageBytesMax / 2 else {
            return calls.end(call, ErrorMapping.keyspaceMoved)
        }
        let resumption = Resumption(login: call.login, state: handoff.state)
        if case .peer(let link, let number) = origin {
            link.send(.handoff(resumption), of: number)
            return calls.cancel(call.id)
        }
        let metadata = StoredCallMetadata(
            authorization: handoff.token,
            requiresLeader: timers.requiresLeader(call)
        )
        timers.release(call)
        handler.release(call)
        guard let call = calls.convertToForwarding(call) else { return }
        forwarder.begin(call, metadata, on: nil, resuming: resumption)
        for content in handoff.input {
            if case .message(let message) = content {
                forwarder.receive(call, message)
            } else {
                forwarder.halfClose(call)
            }
        }
    }

    /// Handles a request that lies in a local session's input; only the KV service avoids a copy.
    func receive(_ id: SlotID, inPlace message: UnsafeRawBufferPointer) {
        guard let call = calls[id] else { return }
        if call.method.family == .kv, call.role == .local, !needsValueCheck(call, message.count) {
            if admitRequest(of: call, ByteSlice(copying: message), byteCount: message.count) {
                calls.tracer.didAdmit(call)
                kv.receive(call, inPlace: message)
            }
            return
        }
        receive(call, ByteSlice(copying: message))
    }

    /// Handles a message from a session on another shard.
    func receive(_ input: CallInput, from address: CallAddress) {
        guard !heldCalls.hold(input, from: address) else { return }
        if case .open(let head, let metadata) = input {
            let need = ReadinessGate.Need(
                method: head.method,
                group: head.group,
                requiresLeader: metadata.requiresLeader
            )
            guard context.gate.admits(need) else { return hold(input, from: address, until: need) }
        }
        execute(input, from: address)
    }

    private func hold(_ open: CallInput, from address: CallAddress, until need: ReadinessGate.Need)
    {
        heldCalls.begin(with: open, from: address)
        context.gate.wait(for: need) { [unowned self] failure in
            let (inputs, isWanted) = heldCalls.release(address)
            if failure == nil, isWanted {
                for input in inputs { execute(input, from: address) }
                return
            }
            for input in inputs { context.budgets.requests.add(-input.cost, for: address.holder) }
            if let failure, isWanted { calls.end(CallOrigin.remote(address), failure) }
        }
    }

    private func execute(_ input: CallInput, from address: CallAddress) {
        context.budgets.requests.add(-input.cost, for: address.holder)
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
        guard call.role == .forwarding || admitRequest(of: call, message, byteCount: message.count)
        else {
            return
        }
        if !Self.binaryFamilies.contains(call.method.family), message.hasLongCombiningRun {
            return calls.end(call, .undecodable(.tooLarge("run of combining marks")))
        }
        if needsValueCheck(call, message.count) {
            let limit = context.settings.limits.txn.total
            let values = SystemValueCheck.values(in: message, of: call.method, operationsMax: limit)
            if values.contains(where: SystemValueCheck.rejects) {
                return calls.end(call, GRPCStatus(.invalidArgument, SystemValueCheck.problem))
            }
        }
        calls.tracer.didAdmit(call)
        guard call.method.right == .rootOfCluster else {
            return handler(of: call).receive(call, message)
        }
        // As on the Kafka port, a node without a quorum answers lists from its own metadata.
        if call.method == .listKeyspaces || call.method == .listUsers, context.lacksQuorum {
            guard authorizeManagement(call) else { return }
            return handler(of: call).complete(call, .readable)
        }
        managementRequests.insert((message, .defaultKeyspace), for: call.id)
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
        calls.tracer.didComplete(call, result)
        if calls.isRaisingAlarm(call) { return calls.fail(call, KeyspaceError.noSpace) }
        guard let request = managementRequests.remove(id) else {
            if case .readable = result, call.method.policy.selectsKeyspace {
                return completeRead(call)
            }
            return handler(of: call).complete(call, result)
        }
        guard case .readable = result else { return calls.fail(call, ifFailed: result) }
        guard request.reading == .control else {
            managementRequests.insert((request.message, .control), for: id)
            return calls.requestRead(call, of: .control)
        }
        if authorizeManagement(call) { handler(of: call).receive(call, request.message) }
    }

    /// The caller may have lost its access while the read waited, which only current metadata can tell.
    private func completeRead(_ call: Call) {
        guard calls.reauthorize(call) else { return }
        guard calls.awaitsMetadata(call) else { return handler(of: call).complete(call, .readable) }
        context.gate.wait(for: ReadinessGate.Need()) { [unowned self, id = call.id] failure in
            guard let call = calls[id], call.role != .forwarding else { return }
            if let failure { return calls.fail(call, failure) }
            guard calls.machine(call) != nil else {
                return calls.fail(call, ErrorMapping.keyspaceMoved)
            }
            completeRead(call)
        }
    }

    func deliver(_ deliveries: [WatchDelivery]) {
        guard !deliveries.isEmpty else { return }
        watch.deliver(deliveries)
        recipes.deliver(deliveries)
    }

    func tick() {
        timers.tick()
        calls.sendDueRejections()
        review.tick()
        watch.tick()
        recipes.tick()
        cluster.tick()
        diagnostics.tick()
        health.tick()
        forwarder.tick()
        authenticator.tick()
    }

    /// Cleans up after replicas that have left this shard, and ends the calls of dropped keyspaces.
    func drop(_ groups: [GroupID]) {
        endCalls(in: Set(groups.filter { !locator.isPlaced($0) }))
        recipes.drop(groups)
    }

    func endCallsOfRenamedKeyspaces() { endCalls(in: renames.takeRenamed()) }

    /// The call that removed a keyspace still gets its response.
    private func endCalls(in groups: Set<GroupID>) {
        guard !groups.isEmpty else { return }
        for call in calls.all where groups.contains(call.group) && call.method.family != .keyspaces
        {
            calls.end(call, ErrorMapping.keyspaceGone)
        }
    }

    /// Ends the calls that would never end by themselves, unless they move to another node.
    func beginShutdown(except moves: (Call) -> Bool) {
        for call in calls.all where calls.isActive(call) && !moves(call) {
            handler(of: call).shutDown(call)
        }
    }

    private func movableHandler(of call: Call) -> (any MovableCallHandler)? {
        call.method.isMovable ? handler(of: call) as? any MovableCallHandler : nil
    }

    private func handler(of call: Call) -> any CallHandler {
        call.role == .forwarding ? forwarder : handlers[Int(call.method.rawValue)]
    }

    /// Only the client's own node can tell a direct write to a system keyspace from a service's.
    private func needsValueCheck(_ call: Call, _ byteCount: Int) -> Bool {
        guard byteCount > SystemValueCheck.allowance, call.group != .defaultKeyspace,
            call.role == .local || call.role == .forwarding, !call.isDirect
        else { return false }
        let name = context.shard.metadata?.keyspace(of: call.group)?.name
        return name.map { KeyspaceName.isSystem(TenantName.localName(of: $0)) } ?? true
    }

    /// Authorizes one request and charges it to the quotas, or ends the call and returns false.
    private func admitRequest(
        of call: Call,
        _ message: @autoclosure () -> ByteSlice,
        byteCount: Int
    ) -> Bool {
        let (method, policy) = (call.method, call.method.policy)
        guard policy != .open else { return true }
        // The replica may have fallen behind since the call was opened. A renewal waits in its handler.
        let need = ReadinessGate.Need(method: method, group: call.group, mayForward: false)
        if method != .leaseKeepAlive, let status = context.gate.rejection(of: need) {
            let isInterrupted =
                method.streamsRequests && call.isProvisional && context.gate.isReplacingMetadata
            calls.end(call, isInterrupted ? calls.interruption(of: call) : status)
            return false
        }
        guard calls.admitsKeys(in: message(), of: call),
            calls.retain(byteCount * method.retainedCopies, for: call)
        else { return false }
        // Their handlers admit these, by what the request contains.
        if method == .range { return true }
        if method == .txn || method == .watch { return calls.reauthorize(call) }
        guard method.isSafeToRepeat || !policy.selectsKeyspace || calls.mayPropose(call) else {
            return false
        }
        var cost = RequestCost(method.priority, method.transfer(requestBytes: byteCount))
        if method.priority != .interactive, method != .leaseKeepAlive { cost.audit = .possible }
        return calls.admit(call, cost, returnsData: method.asksForData(in: message()))
    }

    private func authorizeManagement(_ call: Call) -> Bool {
        calls.authorize(call)
            && (call.caller.isChecked || calls.requireRoot(call, in: .defaultKeyspace))
    }

    /// Admits a call for relaying; the node that executes it authenticates it and checks for a leader.
    private func forward(
        _ head: CallHead,
        _ metadata: StoredCallMetadata,
        from origin: CallOrigin
    ) -> SlotID? {
        do throws(GRPCStatus) {
            let request = try requestContext(head, .anonymous)
            let call = calls.insert(head, .none, request, as: .forwarding, from: origin)
            timers.trackDeadline(of: call)
            forwarder.begin(call, metadata, on: head.connection)
            return call.id
        } catch {
            calls.end(origin, error)
            return nil
        }
    }

    private func requestContext(
        _ head: CallHead,
        _ identity: Identity
    ) throws(GRPCStatus) -> RequestContext {
        // The shard or node that resolved the name may have older metadata.
        if head.group != .defaultKeyspace, renames.isDeleted(head.group) {
            throw ErrorMapping.keyspaceGone
        }
        guard !context.isShuttingDown else { throw ErrorMapping.stopped }
        return RequestContext(
            identity,
            timeoutNanoseconds: head.timeoutNanoseconds,
            at: head.arrivedAt
        )
    }

    private func release(_ call: Call) {
        timers.release(call)
        responses.release(call)
        managementRequests.remove(call.id)
        handler(of: call).release(call)
    }
}
