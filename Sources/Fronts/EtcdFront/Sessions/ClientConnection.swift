internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// The session half of one connection's calls: it routes each to its shard and relays the responses.
///
/// Every method does nothing for a call that has ended.
final class ClientConnection: FlushableSession {
    private typealias Route = SessionCall.Route

    /// Nil before `open` and after `close`.
    private(set) var id: ConnectionID?
    var isFlushScheduled = false
    let charges: ConnectionCharges

    private let front: EtcdFront
    private let context: ShardContext
    private let registry: ConnectionRegistry
    private var transport: (any CallTransport)?
    private var entries = SlotTable<SessionCall>()
    private var streamIndex = StreamIndex()
    private var recipeCount = 0
    var permits = ConnectionPermits()
    var affinity = ShardAffinity()
    private var tracer: ConnectionTracer

    /// The client's IP address.
    private(set) var host = ""
    var recorder = LoginRecorder()
    var inflater = RequestInflater()

    /// Until this time, calls are denied without first bringing the metadata up to date.
    private var nextRefresh = Instant.zero

    /// The `Authenticate` calls that wait for their request, which names the tenant.
    private var logins = SlotMap<(query: CallQuery, metadata: StoredCallMetadata)>()

    /// The readers of calls whose messages arrive in parts.
    private var readers = SlotMap<GRPCMessageReader>()

    /// The complete requests of calls that are not routed yet.
    private var heldRequests = SlotMap<[ByteSlice]>()

    /// The bytes in `readers` and `heldRequests`.
    private var bufferedBytes = 0 {
        didSet { charges.addRequestBytes(bufferedBytes - oldValue) }
    }

    private let messageBytesMax: Int

    /// Whether this carries one call of the node itself, for a `DirectTransport`.
    let isDirect: Bool
    let isService: Bool

    init(_ front: EtcdFront, directCall request: DirectRequest? = nil) {
        isDirect = request != nil
        isService = request?.identity.isService == true
        messageBytesMax = front.context.settings.limits.messageBytes(of: request)
        self.front = front
        context = front.context
        registry = front.connections
        charges = ConnectionCharges(front.connections, front.context)
        tracer = ConnectionTracer(context.tracer)
    }

    /// Registers the connection; false if the node is shutting down or has too many.
    func open(_ transport: any CallTransport, host: String?) -> Bool {
        precondition(id == nil, "the connection is already open")
        self.host = host ?? ""
        guard !context.isShuttingDown else { return false }
        id = registry.insert(self)
        guard id != nil else {
            context.quotas.noteRejectedConnection(.port)
            return false
        }
        self.transport = transport
        if isDirect { charges.openDirect() } else { charges.open() }
        requestTick()
        return true
    }

    /// Cancels all calls and releases the transport.
    func close() {
        guard let id else { return }
        cancelAll()
        transport = nil
        permits = ConnectionPermits()
        charges.close()
        self.id = nil
        registry.remove(id)
    }

    /// Whether every open call will end soon without further input.
    var hasOnlyShortCalls: Bool {
        entries.firstID { !$0.isRequestComplete || $0.method.waitsIndefinitely } == nil
    }

    func scheduleFlush() { if !isFlushScheduled { registry.scheduleFlush(self) } }

    func flush() {
        transport?.flush()
        countQueuedBytes()
        if charges.queuedBytes > 0 { requestTick() }
    }

    /// Without this, the next tick may be a second away.
    func requestTick() { if let id { registry.requestTick(for: id) } }

    func tick() {
        transport?.tick()
        charges.tick()
        if charges.isEvicted {
            context.quotas.noteRejectedConnection(.share)
            evict()
        }
    }

    /// Closes the connection to free its share of the budgets for other clients.
    func evict() {
        transport?.dropChannel()
        close()
    }

    func countQueuedBytes() { charges.setQueuedBytes(transport?.queuedBytes ?? 0) }

    func beginShutdown() { transport?.beginShutdown() }

    func finishShutdown() {
        for call in entries.ids { abort(call, ErrorMapping.abandoned) }
        transport?.finishShutdown()
    }
}

// The direction from the client to the call.
extension ClientConnection {
    /// Starts a call on the shard that must execute it, and returns nil if it was rejected at once.
    func begin(
        _ method: EtcdMethod,
        on stream: StreamID,
        keyspace: String?,
        timeoutNanoseconds: UInt64?,
        trace: RequestTrace,
        _ metadata: some CallMetadata
    ) -> SlotID? {
        let query = CallQuery(
            method: method,
            keyspace: keyspace,
            host: host,
            isProtected: recorder.tracked?.policy.isProtected == true,
            isService: isService,
            timeoutNanoseconds: timeoutNanoseconds,
            refreshesMetadata: context.now >= nextRefresh
        )
        let target: CallTarget?
        let count = entries.count
        do throws(GRPCStatus) {
            try front.resolver.checkAvailability(of: method, beside: count, recipes: recipeCount)
            target = try front.resolver.lookUp(query, metadata)
        } catch {
            context.tracer.end(trace, slowNanoseconds: nil) {
                RequestSummary(method, by: .anonymous, from: host, keyspace: keyspace, error.code)
            }
            reject(method, on: stream, error)
            return nil
        }
        context.counters.noteStart(method)
        if method.runsRecipe { recipeCount += 1 }
        let call = entries.insert(
            SessionCall(stream: stream, method: method, begun: context.moment)
        )
        streamIndex.set(call, on: stream)
        tracer.begin(call, trace, keyspace: keyspace)
        if let target {
            route(call, to: target, query, metadata)
        } else if method == .authenticate {
            logins.insert((query, StoredCallMetadata(metadata, for: method)), for: call)
        } else {
            let stored = StoredCallMetadata(metadata, for: method)
            suspend(call, query, stored) { resume in
                front.resolver.resolve(query, stored) { [self] result in
                    if query.refreshesMetadata {
                        nextRefresh = context.now + Limits.metadataRefreshNanoseconds
                    }
                    resume(result)
                }
            }
        }
        return entries.contains(call) ? call : nil
    }

    /// Counts and ends a call that never starts.
    func reject(_ method: EtcdMethod, on stream: StreamID, _ status: GRPCStatus) {
        context.counters.noteStart(method)
        context.counters.noteEnd(method, status.code)
        transport?.end(stream, status)
        scheduleFlush()
    }

    /// Searches for the call on a stream that the transport has already forgotten.
    func call(on stream: StreamID) -> SlotID? { streamIndex.call(on: stream, in: entries) }

    /// Lets a call that has just begun compress its messages with gzip.
    func allowCompression(for call: SlotID) {
        readers.insert(
            GRPCMessageReader(limit: messageBytesMax, allowsCompression: true),
            for: call
        )
    }

    /// Takes a part of a request body, and delivers the gRPC messages that it completes.
    func receive(body bytes: UnsafeRawBufferPointer, isLast: Bool, for call: SlotID) {
        guard let method = entries[call]?.method else { return }
        guard isLast, !method.streamsRequests, !readers.contains(call) else {
            assemble(bytes, for: call)
            if isLast { halfClose(call) }
            return
        }
        // The usual case: a unary request in one frame, which is handled where it lies.
        switch GRPCMessageReader.whole(bytes, limit: messageBytesMax) {
        case .message(let message): receive(message: message, for: call)
        case .severalParts: fail(call, .notOneMessage)
        case .malformed(let error): fail(call, GRPCStatus(error))
        }
    }

    /// Delivers one request; further requests of a unary call are ignored.
    func receive(message: UnsafeRawBufferPointer, for call: SlotID) {
        guard let entry = entries[call] else { return }
        context.counters.noteReceived(entry.method)
        guard !entry.isRequestComplete else { return }
        if !entry.method.streamsRequests { entries[call]?.isRequestComplete = true }
        forward(message, of: call, entry.route)
    }

    /// Delivers a request that has no framing, within the limit of one that has.
    func receive(request: ByteSlice, for call: SlotID) {
        guard request.count <= messageBytesMax else {
            return fail(call, GRPCStatus(.tooLarge(length: request.count, limit: messageBytesMax)))
        }
        request.withUnsafeBytes { receive(message: $0, for: call) }
    }

    /// The client sends no more on this call.
    ///
    /// As in etcd, a watch continues.
    func halfClose(_ call: SlotID) {
        guard let entry = entries[call], !entry.isRequestComplete else { return }
        guard entry.method.streamsRequests else { return fail(call, .notOneMessage) }
        entries[call]?.isRequestComplete = true
        forwardHalfClose(of: call, entry.route)
    }

    /// Ends the calls that cannot finish now that the connection's input has ended.
    ///
    /// A half-close looks the same as a client that has exited, so calls that wait indefinitely are
    /// cancelled: a lock must not pass to a dead client.
    func inputClosed() {
        for call in entries.ids {
            if entries[call]?.method.waitsIndefinitely == true {
                abort(call, GRPCStatus(.cancelled, "context canceled"))
            } else {
                halfClose(call)
            }
        }
    }

    /// The call's stream takes output again.
    func becameWritable(_ call: SlotID) {
        countQueuedBytes()
        switch entries[call]?.route {
        case .local(let local): front.dispatcher.resume(local)
        case .remote: sendCredit(call)
        case .resolving, nil: return
        }
    }

    /// Ends a call whose stream is gone.
    func cancel(_ call: SlotID) {
        if let entry = remove(call, .cancelled) { cancelExecution(of: call, entry.route) }
    }

    func cancelAll() { for call in entries.ids { cancel(call) } }

    /// Ends both halves of a call because its request is invalid or too large.
    func fail(_ call: SlotID, _ status: GRPCStatus) {
        if let method = entries[call]?.method { abort(call, method.failure(status)) }
    }

    /// Continues a call once `resolve` has called back.
    private func suspend(
        _ call: SlotID,
        _ query: CallQuery,
        _ metadata: StoredCallMetadata,
        until resolve: (@escaping CallResolver.Completion) -> Void
    ) {
        guard let release = charges.beginResolving() else {
            return end(call, ErrorMapping.tooManyRequests)
        }
        resolve { [self] result in
            release()
            switch result {
            case .success(let target):
                route(call, to: target, query, metadata)
                forwardHeldRequests(of: call)
            case .failure(let status): end(call, status)
            }
        }
    }

    /// Opens the executing half of a call: directly on this shard, or by a message to another.
    private func route(
        _ call: SlotID,
        to resolved: CallTarget,
        _ query: CallQuery,
        _ metadata: some CallMetadata
    ) {
        guard let entry = entries[call] else { return }
        let (group, caller) = (resolved.group, resolved.caller)
        let target = entry.method.runsOnHomeShard ? .home : context.owner(of: group)
        if target == context.router.shard,
            !context.gate.admits(.init(method: entry.method, group: group))
        {
            let stored = StoredCallMetadata(metadata, for: entry.method)
            return suspend(call, query, stored) {
                front.resolver.awaitReplica(of: resolved, query, stored, completion: $0)
            }
        }
        tracer.identify(call, as: caller.identity)
        recorder.note(caller.identity)
        if entry.method.family == .kafkaUsers,
            (query.keyspace ?? KeyspaceName.ofDefault) != KeyspaceName.ofDefault
        {
            return end(call, ErrorMapping.kafkaUsersInKeyspace)
        }
        // Administration needs no permit, so that an admin can always raise the quota.
        if entry.method.policy.selectsKeyspace, !isDirect,
            !permits.acquire(for: caller.identity, by: call, from: context.pipeline)
        {
            return end(call, ErrorMapping.throttled)
        }
        let holder = charges.admit(
            call,
            of: caller,
            entry.method,
            openCalls: entries.count,
            isDirect: isDirect
        )
        guard let holder else { return end(call, ErrorMapping.tooManyRequests) }
        entries[call]?.holder = holder
        if case .tenant(let tenant) = holder, !isDirect,
            entry.method == .put || entry.method == .txn || entry.method == .deleteRange
        {
            entries[call]?.writer = tenant
        }
        let head = CallHead(
            method: entry.method,
            group: group,
            arrivedAt: entry.begun,
            timeoutNanoseconds: query.timeoutNanoseconds,
            caller: caller,
            isProvisional: !context.gate.wasCurrent,
            span: tracer.span(of: call),
            holder: holder,
            connection: caller.isClusterIdentity ? nil : recorder.tracked,
            isDirect: isDirect,
            isLarge: metadata.isLarge
        )
        affinity.noteCall(on: target == context.router.shard ? nil : target)
        guard target == context.router.shard else {
            entries[call]?.route = .remote(target)
            return post(
                .open(head, StoredCallMetadata(metadata, for: head.method)),
                call,
                to: target
            )
        }
        if let local = front.dispatcher.open(head, metadata, from: .local(self, call)) {
            entries[call]?.route = .local(local)
        }
    }

    private func forward(_ message: UnsafeRawBufferPointer, of call: SlotID, _ route: Route) {
        if let tenant = entries[call]?.writer {
            entries[call]?.write = context.quotas.writeWindows.begin(for: tenant)
        }
        switch route {
        case .local(let local): front.dispatcher.receive(local, inPlace: message)
        case .remote(let shard): post(.message(ByteSlice(copying: message)), call, to: shard)
        case .resolving:
            var held = heldRequests.remove(call) ?? []
            held.append(ByteSlice(copying: message))
            heldRequests.insert(held, for: call)
            bufferedBytes += message.count + Limits.hopOverheadBytes
            enforceBufferLimits(call)
            guard let (query, metadata) = logins.remove(call) else { return }
            suspend(call, query, metadata) {
                front.resolver.resolveLogin(query, metadata, request: held[0], completion: $0)
            }
        }
    }

    private func forwardHalfClose(of call: SlotID, _ route: Route) {
        switch route {
        case .local(let local): front.dispatcher.halfClose(local)
        case .remote(let shard): post(.halfClose, call, to: shard)
        case .resolving: return
        }
    }

    /// Delivers what the client sent while the call's keyspace was being resolved.
    private func forwardHeldRequests(of call: SlotID) {
        for message in takeHeldRequests(of: call) {
            guard let route = entries[call]?.route else { return }
            message.withUnsafeBytes { forward($0, of: call, route) }
        }
        if let entry = entries[call], entry.method.streamsRequests, entry.isRequestComplete {
            forwardHalfClose(of: call, entry.route)
        }
    }

    private func takeHeldRequests(of call: SlotID) -> [ByteSlice] {
        let held = heldRequests.remove(call) ?? []
        for message in held { bufferedBytes -= message.count + Limits.hopOverheadBytes }
        return held
    }

    private func enforceBufferLimits(_ call: SlotID) {
        if bufferedBytes > context.settings.limits.gatheredBytes || charges.exceedsRequestShare {
            fail(call, ErrorMapping.tooManyRequests)
        }
    }

    /// The reader leaves the table while it runs, because what it delivers can end the call.
    private func assemble(_ bytes: UnsafeRawBufferPointer, for call: SlotID) {
        var reader = readers.remove(call) ?? .init(for: entries[call], limit: messageBytesMax)
        bufferedBytes -= reader.bufferedBytes
        do throws(GRPCFramingError) {
            try reader.receiveFlagged(bytes) { message, isCompressed in
                guard isCompressed else { return receive(message: message, for: call) }
                guard entries[call]?.isRequestComplete == false else { return }
                switch inflater.inflate(message, limit: messageBytesMax) {
                case .success(let plain): plain.withUnsafeBytes { receive(message: $0, for: call) }
                case .failure(let status): fail(call, status)
                }
            }
        } catch {
            return fail(call, GRPCStatus(error))
        }
        guard entries.contains(call) else { return }
        bufferedBytes += reader.bufferedBytes
        readers.insert(reader, for: call)
        enforceBufferLimits(call)
    }

    private func abort(_ call: SlotID, _ status: GRPCStatus) {
        guard let route = entries[call]?.route else { return }
        end(call, status)
        cancelExecution(of: call, route)
    }

    private func cancelExecution(of call: SlotID, _ route: Route) {
        switch route {
        case .local(let local): front.dispatcher.calls.cancel(local)
        case .remote(let shard): post(.cancel, call, to: shard)
        case .resolving: return
        }
    }

    /// Sends input to another shard, or fails the call if the node's request budget is exhausted.
    private func post(_ input: CallInput, _ call: SlotID, to shard: ShardID) {
        guard let id else { return }
        let holder = entries[call]?.holder ?? charges.holder
        guard input.cost == 0 || registry.reserveRequestInTransit(input.cost, for: holder) else {
            return fail(call, ErrorMapping.tooManyRequests)
        }
        let address = CallAddress(
            shard: context.router.shard,
            connection: id,
            call: call,
            holder: holder,
            unread: charges.unread
        )
        context.router.send(to: shard) { $0.dispatcher.receive(input, from: address) }
    }

    /// Credit goes back in halves of the window, and only while the client keeps up.
    private func sendCredit(_ call: SlotID) {
        guard let entry = entries[call], case .remote(let shard) = entry.route,
            entry.uncreditedBytes >= context.settings.remoteWindowBytes / 2, isWritable(call)
        else { return }
        entries[call]?.uncreditedBytes = 0
        post(.credit(entry.uncreditedBytes), call, to: shard)
    }
}

// The direction from the call to the client; see `ActiveCalls` for the contracts.
extension ClientConnection {
    func receive(_ output: CallOutput, for call: SlotID) {
        switch output {
        case .headers: return sendHeaders(call)
        case .reply(let message):
            context.readClock()
            return reply(call) { $0.slice(message) }
        case .end(let status):
            context.readClock()
            return end(call, status)
        case .message(let message, let tail):
            sendMessage(call) {
                $0.slice(message)
                $0.slice(tail)
            }
        case .body(let bytes, let beginsMessage):
            sendBody(call, bytes, beginsMessage: beginsMessage)
        case .value(let response):
            guard let method = entries[call]?.method else { return }
            context.counters.noteSent(method)
            (transport as? DirectTransport)?.deliver(response)
            countQueuedBytes()
        }
        entries[call]?.uncreditedBytes += output.cost
        sendCredit(call)
    }

    /// Names a keyspace's own user, whom only the executing half can authenticate.
    func identify(_ call: SlotID, as identity: Identity) {
        if entries.contains(call) { tracer.identify(call, as: identity) }
    }

    func isWritable(_ call: SlotID) -> Bool {
        guard let stream = entries[call]?.stream else { return false }
        return transport?.isWritable(stream) == true
    }

    func sendHeaders(_ call: SlotID) {
        guard let stream = entries[call]?.stream else { return }
        transport?.sendHeaders(on: stream)
        scheduleFlush()
    }

    func reply(_ call: SlotID, _ encode: (inout ByteWriter) -> Void) {
        guard let entry = remove(call, .ok) else { return }
        context.counters.noteSent(entry.method)
        transport?.sendReply(on: entry.stream, encode)
        countQueuedBytes()
        scheduleFlush()
    }

    func sendMessage(_ call: SlotID, _ encode: (inout ByteWriter) -> Void) {
        guard let entry = entries[call], let transport else { return }
        context.counters.noteSent(entry.method)
        scheduleFlush()
        if !transport.sendMessage(on: entry.stream, encode) {
            abort(call, ErrorMapping.clientTooSlow)
        }
        countQueuedBytes()
    }

    /// A stream can be writable while its connection's queues are full, which ends the call.
    func sendBody(_ call: SlotID, _ bytes: ByteSlice, beginsMessage: Bool) {
        guard let entry = entries[call], let transport else { return }
        if beginsMessage { context.counters.noteSent(entry.method) }
        scheduleFlush()
        if !transport.sendBody(on: entry.stream, bytes) { abort(call, ErrorMapping.clientTooSlow) }
        countQueuedBytes()
    }

    func end(_ call: SlotID, _ status: GRPCStatus) {
        guard let entry = remove(call, status.code) else { return }
        if !isDirect, status.isEtcdError,
            [.unauthenticated, .permissionDenied].contains(status.reason)
        {
            permits.release(acquiredBy: call)
            charges.didDeny(call)
        }
        transport?.end(entry.stream, status)
        countQueuedBytes()
        scheduleFlush()
    }

    private func remove(_ call: SlotID, _ code: GRPCStatusCode) -> SessionCall? {
        guard let entry = entries.remove(call) else { return nil }
        let nanoseconds = context.moment.number - entry.begun.number
        context.counters.noteEnd(entry.method, code, after: nanoseconds)
        tracer.end(call, entry.method, code, after: nanoseconds, host: host)
        if let reader = readers.remove(call) { bufferedBytes -= reader.bufferedBytes }
        if !heldRequests.isEmpty { _ = takeHeldRequests(of: call) }
        if entry.method.runsRecipe { recipeCount -= 1 }
        if let holder = entry.holder { charges.release(callOf: holder) }
        if code == .ok { recorder.noteSuccess(of: entry.holder) }
        if let write = entry.write {
            context.quotas.writeWindows.end(write, latency: code == .ok ? nanoseconds : nil)
        }
        logins.remove(call)
        streamIndex.set(nil, on: entry.stream)
        return entry
    }
}
