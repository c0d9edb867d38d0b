internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// An admitted call, as its handler sees it.
///
/// It stays safe to use after the call has ended. It is a class because a request passes it around a dozen
/// times, and each copy of a struct would retain all of its strings.
final class Call: Sendable {
    enum Role: Equatable, Sendable {
        /// The call of this node's client executes here.
        case local

        /// The call of this node's client is relayed to a node that has the keyspace.
        case forwarding

        /// The call of another node's client executes here.
        case serving(NodeID)
    }

    let id: SlotID
    let method: EtcdMethod

    /// The group of the keyspace that the call selects.
    let group: GroupID

    /// The caller's login in that keyspace, or in the default one if the call manages the cluster.
    ///
    /// It is `.server` for a cluster identity, which the ACLs authorize instead.
    let login: Login
    let caller: Caller

    /// See `CallHead.isProvisional`.
    let isProvisional: Bool

    /// See `CallHead.wasCutOff`.
    let wasCutOff: Bool

    /// See `CallHead.isDirect`.
    let isDirect: Bool

    /// See `CallMetadata.isLarge`.
    let isLarge: Bool
    let request: RequestContext
    let role: Role

    /// Who pays for what the call holds of the node's budgets.
    let holder: BudgetHolder

    init(
        id: SlotID,
        _ head: CallHead,
        login: Login,
        request: RequestContext,
        role: Role,
        holder: BudgetHolder
    ) {
        self.id = id
        method = head.method
        group = head.group
        self.login = login
        caller = head.caller
        isProvisional = head.isProvisional
        wasCutOff = head.wasCutOff
        isDirect = head.isDirect
        isLarge = head.isLarge
        self.request = request
        self.role = role
        self.holder = holder
    }

    /// The waiter whose completions reach the call's handler.
    var waiter: Waiter { Waiter(client: WaiterClient.calls, request: id.number) }

    /// Whether the caller is one of the keyspace's own users, whom the session half cannot name.
    var isOfKeyspaceUser: Bool { login != .server && !request.identity.isAnonymous }
}

/// Where the session half of a call is.
enum CallOrigin {
    case local(ClientConnection, SlotID)
    case remote(CallAddress)

    /// On another node, which knows the call by the number.
    case peer(InboundLink, UInt64)

    /// The role of a call from here that executes on this node.
    var role: Call.Role {
        if case .peer(let link, _) = self { .serving(link.origin) } else { .local }
    }

    var unread: UnreadBytes {
        switch self {
        case .local(let connection, _): connection.charges.unread
        case .remote(let address): address.unread
        case .peer(let link, _): link.unread
        }
    }
}

/// The calls that execute on one shard, and the way back to their sessions.
///
/// Every method does nothing for a call that has ended, so late results need no special care.
final class ActiveCalls {
    /// A class, because reading one field through the table would copy a struct.
    private final class Entry {
        var call: Call
        let origin: CallOrigin
        let arrivedAt: Instant

        /// The response bytes sent to another shard or node for which no credit has come back.
        var uncreditedBytes = 0

        /// The call fails with `NOSPACE` when its alarm's proposal completes.
        var isRaisingAlarm = false

        /// Whether the node that forwards the call has asked for no more output.
        var isPaused = false

        /// Whether the call has read value files, which are deleted with its replica.
        var readsFiles = false
        var keyUse: KeyUse?

        init(call: Call, origin: CallOrigin, arrivedAt: Instant) {
            self.call = call
            self.origin = origin
            self.arrivedAt = arrivedAt
        }
    }

    let context: ShardContext
    let auditor: CallAuditor
    let tracer: CallTracer
    var rejections = DelayedRejections()

    /// Called once for each call when it ends, after it has left the table.
    var onRelease: (Call) -> Void = { _ in }

    let pacer: ResponsePacer

    /// Each job holds the values that it has read or encoded until the shard takes them.
    private let workerGate = JobGate(limit: Limits.sharedJobsMax, limitsSoleTenant: true)
    private let readerGate = JobGate(limit: Limits.sharedJobsMax, limitsSoleTenant: true)
    private let connections: ConnectionRegistry
    private var entries = SlotTable<Entry>()
    private var jobs = SlotMap<ShardContext.Job>()
    var memory = CallMemory()
    private var remoteCalls: [CallAddress: SlotID] = [:]

    init(_ context: ShardContext, _ connections: ConnectionRegistry) {
        self.context = context
        self.connections = connections
        pacer = connections.pacer
        auditor = CallAuditor(context)
        tracer = CallTracer(context)
    }

    var count: Int { entries.count }

    /// A snapshot of all calls in a deterministic order.
    var all: [Call] { entries.ids.compactMap { self[$0] } }

    subscript(id: SlotID) -> Call? { entries[id]?.call }

    subscript(address: CallAddress) -> Call? { remoteCalls[address].flatMap { self[$0] } }

    func isActive(_ call: Call) -> Bool { entries.contains(call.id) }

    func insert(
        _ head: CallHead,
        _ login: Login,
        _ request: RequestContext,
        as role: Call.Role,
        from origin: CallOrigin
    )
        -> Call
    {
        let call = Call(
            id: entries.nextID,
            head,
            login: login,
            request: request,
            role: role,
            holder: head.holder ?? context.holder(of: head.group)
        )
        if let span = head.span { tracer.begin(call, span) }
        if case .local(let connection, let id) = origin, call.isOfKeyspaceUser {
            connection.identify(id, as: request.identity)
        }
        if call.isOfKeyspaceUser, let name = request.identity.user {
            head.connection?.note(KeyspaceLogin(name, in: head.group))
        }
        if case .remote(let address) = origin { remoteCalls[address] = call.id }
        entries.insert(Entry(call: call, origin: origin, arrivedAt: head.arrivedAt))
        return call
    }

    /// Gives a local call, which its handler has released, the role `forwarding`; nil if it has ended.
    func convertToForwarding(_ call: Call) -> Call? {
        guard let arrivedAt = entries[call.id]?.arrivedAt else { return nil }
        let head = CallHead(
            method: call.method,
            group: call.group,
            arrivedAt: arrivedAt,
            caller: call.caller,
            isProvisional: call.isProvisional,
            isDirect: call.isDirect
        )
        entries[call.id]?.call = Call(
            id: call.id,
            head,
            login: .none,
            request: call.request,
            role: .forwarding,
            holder: call.holder
        )
        return self[call.id]
    }

    func origin(of call: Call) -> CallOrigin? { entries[call.id]?.origin }

    func hasJob(_ call: Call) -> Bool { jobs.contains(call.id) }

    func readsFiles(_ call: Call) -> Bool { entries[call.id]?.readsFiles == true }

    /// Ends a call whose session half is gone.
    func cancel(_ id: SlotID) { _ = remove(id, .cancelled) }

    /// Reopens the window of a remote call, and returns whether that made the call writable.
    func credit(_ call: Call, byteCount: Int) -> Bool {
        let wasOpen = isWindowOpen(call)
        guard let uncredited = entries[call.id]?.uncreditedBytes else { return false }
        entries[call.id]?.uncreditedBytes = max(0, uncredited - byteCount)
        return !wasOpen && isWritable(call)
    }

    func setPaused(_ call: Call, _ isPaused: Bool) { entries[call.id]?.isPaused = isPaused }

    /// Makes the next completion fail the call with `NOSPACE` instead of reaching its handler.
    func failAtNextCompletion(_ call: Call) { entries[call.id]?.isRaisingAlarm = true }

    func isRaisingAlarm(_ call: Call) -> Bool { entries[call.id]?.isRaisingAlarm == true }

    func keyUse(of call: Call) -> KeyUse? { entries[call.id]?.keyUse }

    func setKeyUse(_ use: KeyUse, of call: Call) { entries[call.id]?.keyUse = use }

    /// Whether the client is ready for more; if not, the handler's `resume` is called once it is.
    func isWritable(_ call: Call) -> Bool {
        guard isWindowOpen(call), let client = client(of: call) else { return false }
        return pacer.mayContinue(call.id, of: client)
    }

    /// Whether the call's client has so much unread that output which cannot wait may end the call.
    func hasBacklog(_ call: Call) -> Bool {
        (client(of: call)?.unread.count ?? 0) >= Limits.promptClientBytes
    }

    private func client(of call: Call) -> ResponsePacer.Client? {
        guard let unread = entries[call.id]?.origin.unread else { return nil }
        let isLink = if case .serving = call.role { true } else { false }
        return .init(
            unread: unread,
            holder: call.holder,
            isLink: isLink,
            isWatch: call.method == .watch
        )
    }

    func takesSmallEvent(_ call: Call) -> Bool {
        isWindowOpen(call) && client(of: call).map(pacer.admitsSmallEvent) == true
    }

    func takesWholeReply(_ call: Call) -> Bool {
        client(of: call).map(pacer.admitsWholeReply) == true
    }

    /// Returns whether output may be queued; a client that has exhausted the budget loses the call.
    private func requireRoom(_ call: Call) -> Bool {
        guard let client = client(of: call) else { return false }
        if pacer.admits(client) { return true }
        end(call, ErrorMapping.clientTooSlow)
        return false
    }

    private func isWindowOpen(_ call: Call) -> Bool {
        guard let entry = entries[call.id] else { return false }
        switch entry.origin {
        case .local(let connection, let id): return connection.isWritable(id)
        case .remote: return entry.uncreditedBytes < context.settings.remoteWindowBytes
        case .peer:
            return !entry.isPaused && entry.uncreditedBytes < Limits.forwardedCallWindowBytes
        }
    }

    /// Ends a unary call with its response, which is encoded straight into a local session's output.
    func reply(_ call: Call, _ response: some WireMessage) {
        guard requireRoom(call) else { return }
        meter(call, response.encodedLength)
        let isChange = auditor.end(call, hasSucceeded: true)
        guard let origin = remove(call.id, .ok) else { return }
        guard isChange else { return deliver(response, to: origin, isDirect: call.isDirect) }
        context.pipeline.awaitAudit { [unowned self] in
            deliver(response, to: origin, isDirect: call.isDirect)
        }
    }

    private func deliver(_ response: some WireMessage, to origin: CallOrigin, isDirect: Bool) {
        if isDirect {
            // It shares the keyspace's memory, and its caller takes it at once.
            post(.value(ResponseValue(response, byteCount: 0)), to: origin)
            end(origin, .ok)
        } else if case .local(let connection, let id) = origin {
            connection.reply(id) { response.encode(into: &$0) }
        } else {
            finish(with: .reply(response.encoded), origin)
        }
    }

    /// Sends the response headers, unless they have been sent.
    func sendHeaders(_ call: Call) {
        switch entries[call.id]?.origin {
        case .local(let connection, let id): connection.sendHeaders(id)
        case let origin?: post(.headers, to: origin)
        case nil: return
        }
    }

    /// Sends one message of a stream, followed by the already encoded fields in `tail`.
    ///
    /// If the client has too much unread, the call ends: skipping the message would leave a gap.
    /// That does not happen to a message that `isPaced`, because its sender has waited for `isWritable`.
    func send(
        _ call: Call,
        _ response: some WireMessage,
        then tail: ByteSlice = .empty,
        isPaced: Bool = false
    ) {
        guard isPaced || requireRoom(call) else { return }
        meter(call, response.encodedLength + tail.count)
        switch entries[call.id]?.origin {
        case let origin? where call.isDirect:
            precondition(tail.isEmpty, "a direct call takes whole responses")
            let value = ResponseValue(response, byteCount: response.encodedLength)
            stream(.value(value), call, to: origin)
        case .local(let connection, let id):
            connection.sendMessage(id) {
                response.encode(into: &$0)
                $0.slice(tail)
            }
        case let origin?: stream(.message(response.encoded, tail: tail), call, to: origin)
        case nil: return
        }
    }

    /// Sends framed response bytes, and returns whether the call is still active.
    func sendBody(_ call: Call, _ bytes: ByteSlice, beginsMessage: Bool = false) -> Bool {
        guard !bytes.isEmpty else { return isActive(call) }
        meter(call, bytes.count)
        switch entries[call.id]?.origin {
        case .local(let connection, let id):
            connection.sendBody(id, bytes, beginsMessage: beginsMessage)
        case let origin?: stream(.body(bytes, beginsMessage: beginsMessage), call, to: origin)
        case nil: break
        }
        return isActive(call)
    }

    /// Passes on the output of a call that executes on another node.
    func relay(_ output: CallOutput, of call: Call) {
        guard output.cost == 0 || requireRoom(call) else { return }
        if output.isLast {
            let code: GRPCStatusCode =
                if case .end(let status) = output { status.code } else { .ok }
            if let origin = remove(call.id, code) { finish(with: output, origin) }
        } else if let origin = entries[call.id]?.origin {
            stream(output, call, to: origin)
        }
    }

    /// Ends a call with exactly this status.
    func end(_ call: Call, _ status: GRPCStatus) {
        guard let origin = remove(call.id, status.code) else { return }
        context.countFailure(of: call, status.code)
        end(origin, status)
    }

    /// Ends the session half of a call that is not in the table, such as one that was not admitted.
    func end(_ origin: CallOrigin, _ status: GRPCStatus) {
        switch origin {
        case .local(let connection, let id): connection.end(id, status)
        case .remote, .peer: post(.end(status), to: origin)
        }
    }

    /// Runs `work` on a worker, then `completion` unless the work failed or the call has ended.
    ///
    /// A call has at most one job. A failure, or a full queue of fresh jobs, fails the call.
    /// A job that has waited for its turn is dropped unless it `isWanted`.
    func offload<Value: Sendable>(
        _ call: Call,
        to pool: JobPool = .workers,
        as standing: JobAdmission = .fresh,
        if isWanted: (() -> Bool)? = nil,
        _ work: @escaping @Sendable () -> Result<Value, GRPCStatus>,
        then completion: @escaping (Value) -> Void
    ) {
        if standing == .fresh, gate(of: pool).isFull(for: call.holder) {
            return fail(call, ErrorMapping.tooManyRequests)
        }
        if pool != .workers { entries[call.id]?.readsFiles = true }
        gate(of: pool).submit(for: call.holder) { [unowned self] in
            guard isActive(call), isWanted?() != false else { return false }
            precondition(!jobs.contains(call.id), "\(call.method) already has a job")
            let job = context.offload(to: pool, as: standing, work) { [unowned self] result in
                jobs.remove(call.id)
                gate(of: pool).finish(for: call.holder)
                switch result {
                case .success(let value): completion(value)
                case .failure(let status): fail(call, status)
                }
            }
            if let job {
                jobs.insert(job, for: call.id)
            } else {
                fail(call, ErrorMapping.tooManyRequests)
            }
            return job != nil
        }
    }

    private func gate(of pool: JobPool) -> JobGate { pool == .workers ? workerGate : readerGate }

    /// Charges the responses that carry a keyspace's data to the caller's read quota.
    private func meter(_ call: Call, _ byteCount: @autoclosure () -> Int) {
        guard call.method.returnsData, isActive(call) else { return }
        let byteCount = byteCount()
        context.pipeline.charge(call.request.identity, readBytes: byteCount)
        context.countResponse(of: call, byteCount: byteCount)
    }

    private func remove(_ id: SlotID, _ code: GRPCStatusCode) -> CallOrigin? {
        guard let entry = entries.remove(id) else { return nil }
        auditor.end(entry.call, hasSucceeded: code == .ok)
        context.countEnd(of: entry.call, arrivedAt: entry.arrivedAt)
        switch entry.origin {
        case .local: break
        case .remote(let address):
            remoteCalls[address] = nil
            if entry.call.isOfKeyspaceUser { reportUser(of: entry, to: address) }
        case .peer(let link, let number): link.forget(number)
        }
        tracer.end(entry.call, code)
        pacer.release(id)
        memory.release(id)
        if let job = jobs.remove(id) {
            context.cancel(job)
            gate(of: job.pool).finish(for: entry.call.holder)
        }
        onRelease(entry.call)
        return entry.origin
    }

    /// Names the user ahead of the response, if the session half may trace or log the call.
    private func reportUser(of entry: Entry, to address: CallAddress) {
        let isLate =
            context.moment.number >= entry.arrivedAt.number + context.tracer.slowNanoseconds / 2
        guard isLate || tracer.isSampled(entry.call) else { return }
        let identity = entry.call.request.identity
        context.router.send(to: address.shard) { $0.connections.identify(address, as: identity) }
    }

    private func stream(_ output: CallOutput, _ call: Call, to origin: CallOrigin) {
        entries[call.id]?.uncreditedBytes += output.cost
        if !post(output, to: origin) { end(call, ErrorMapping.clientTooSlow) }
    }

    private func finish(with output: CallOutput, _ origin: CallOrigin) {
        if !post(output, to: origin) { post(.end(ErrorMapping.clientTooSlow), to: origin) }
    }

    /// Sends encoded output to a session half; false if it is too large for a link.
    @discardableResult
    private func post(_ output: CallOutput, to origin: CallOrigin) -> Bool {
        let cost = output.cost
        switch origin {
        case .local(let connection, let id): connection.receive(output, for: id)
        case .remote(let address):
            connections.addResponseInTransit(cost, to: address)
            context.router.send(to: address.shard) { $0.connections.receive(output, for: address) }
        case .peer(let link, let number):
            guard cost <= ReliableStream.messageBytesMax else { return false }
            link.send(.output(output), of: number)
        }
        return true
    }
}

// The steps that most handlers share.
extension ActiveCalls {
    /// Ends a call whose request was not executed.
    func fail(_ call: Call, _ status: GRPCStatus) {
        if status.isDenial, isActive(call) { auditor.deny(call) }
        end(call, call.method.failure(status))
    }

    /// Records the call as an administrative change of `resource`, with its outcome when it ends.
    func audit(_ call: Call, changing resource: String) {
        if isActive(call) { auditor.begin(call, changing: resource) }
    }

    /// Like `audit`, but ends the call and returns false if its tenant's share of the audit queue is full.
    func beginChange(_ call: Call, of resource: String) -> Bool {
        let caller = call.caller
        let isAdmin =
            call.login == .server
            && context.access.tenancy.isClusterAdmin(caller.identity, from: caller.host)
        guard
            context.pipeline.hasAuditRoom(
                for: call.request.identity,
                .certain(isClusterAdmin: isAdmin)
            )
        else {
            end(call, ErrorMapping.throttled)
            return false
        }
        audit(call, changing: resource)
        return true
    }

    func fail(_ call: Call, _ error: KeyspaceError) { fail(call, ErrorMapping.status(of: error)) }

    /// Fails the call if the result is an error, and ignores any other result.
    func fail(_ call: Call, ifFailed result: CompletionResult) {
        switch result {
        case .applied(.failure(let error)): fail(call, error)
        case .refused(let refusal): fail(call, ErrorMapping.status(of: refusal))
        case .metadataChanged(.refused(let refusal)): fail(call, ErrorMapping.status(of: refusal))
        default: return
        }
    }

    /// Decodes a request, or fails the call and returns nil.
    func decode<Request: WireMessage>(_ call: Call, _ message: ByteSlice) -> Request? {
        do throws(DecodeError) {
            return try Request(decoding: message)
        } catch {
            fail(call, .undecodable(error))
            return nil
        }
    }

    /// Starts a linearizable read of `group`; the handler gets `.readable` when it may be served.
    func requestRead(_ call: Call, of group: GroupID) {
        tracer.didRequestRead(call, of: group)
        context.shard.read(group, for: call.waiter)
        context.requestTurn()
    }

    /// The call's keyspace, which this shard must own; nil if it was dropped.
    func machine(_ call: Call) -> KeyspaceMachine? { context.shard.keyspace(call.group) }

    /// The call's keyspace; if it was dropped, the call fails.
    func requireMachine(_ call: Call) -> KeyspaceMachine? {
        if let machine = machine(call) { return machine }
        fail(call, ErrorMapping.keyspaceGone)
        return nil
    }

    /// Whether the node that the client is connected to is a learner.
    func isOnLearner(_ call: Call) -> Bool {
        guard case .serving(let origin) = call.role else { return context.isLearner }
        return context.members.contains { $0.id == origin && $0.isLearner }
    }

    /// The response header, which names the member that the client is connected to.
    func header(_ call: Call, revision: Int64) -> ResponseHeader {
        var header = context.header(revision: revision, of: call.group)
        if case .serving(let origin) = call.role { header.memberID = origin.number }
        return header
    }

    /// The response header at the keyspace's current revision.
    func header(_ call: Call) -> ResponseHeader {
        header(call, revision: machine(call)?.keyspace.revision.number ?? 0)
    }

    /// Fills in a header from the state machine, which has only the revision.
    func completeHeader(_ partial: inout ResponseHeader?, _ call: Call) {
        partial = header(call, revision: partial?.revision ?? 0)
    }
}
