internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
public import MartletSessions

/// One client connection: it frames requests, dispatches them, and writes responses in request order.
///
/// Requests are read only while the client reads its responses. The session outlives its channel until
/// every completely received request has been processed, like Kafka's `Selector.closingChannels`, because
/// a producer with acks=0 closes without waiting for anything.
///
/// A feature of this node has a session without a channel. Its typed requests pass the same backlog and limits.
public final class KafkaSession: ProtocolSession, FlushableSession {
    private enum Phase {
        case serving

        /// Input is discarded, and the output is shut down once all responses are written.
        case closing

        /// The output is shut down, and the client is expected to close.
        case lingering
    }

    private let front: KafkaFront
    private let context: HandlerContext
    let listener: KafkaListener

    /// Whether the client is a node's own, whose names are stored ones or were screened by another front.
    var isInternal = false

    /// Whether the client has the address that it connected to, as a program or a proxy on the node's machine does.
    public var isFromOwnAddress = false

    /// Non-nil while the session is in the ``SessionRegistry``.
    private(set) var client: ClientConnection?

    /// Non-nil until the client disconnects.
    private var channel: (any SessionChannel)?

    /// Takes the responses of a session that has typed requests instead of a channel.
    private var typedCalls: LinkCalls?
    private var phase = Phase.serving
    var login = Login()
    private var gate = SessionGate()
    private var slot: ConnectionSlot?
    private var addressPermit: AddressCounts.Permit?

    /// Who pays for the connection's buffers.
    private(set) var holder = BudgetHolder.soleTenant

    /// The client's IP address.
    private(set) var host = ""

    /// Whether the connection is encrypted or stays on this machine.
    private(set) var isPrivate: Bool

    private var frames = RequestFrames()
    private var backlog = RequestBacklog()
    private var replies = ReplyQueue()

    private var loginDeadline = Instant.zero
    private var lingerDeadline = Instant.zero

    /// When the client last sent something, or was last seen waiting for the node.
    private var lastActivity = Instant.zero
    private var lastWrite = Instant.zero

    /// Whether the client has sent records, which subjects it to producer backpressure.
    private var isProducer = false
    private var isReadPaused = false

    /// Whether `writeReplies` is running; the channel may call back during it.
    private var isWriting = false
    public var isFlushScheduled = false

    /// Bytes of partial and backlogged requests.
    private(set) var requestBytes = 0 {
        didSet { context.sessions.addRequestBytes(requestBytes - oldValue, for: holder) }
    }

    /// Bytes of queued responses, including ``reservedBytes``.
    private(set) var responseBytes = 0 {
        didSet { context.sessions.addResponseBytes(responseBytes - oldValue, for: holder) }
    }

    /// Bytes of requests that have started and have no response yet; a sole tenant is not charged.
    private var pendingBytes = 0 {
        didSet { context.sessions.pending.add(pendingBytes - oldValue, for: holder) }
    }

    /// An upper bound of the records that are being read from disk for this connection.
    private var reservedBytes = 0

    public init(_ front: KafkaFront, listener: KafkaListener) {
        self.front = front
        context = front.context
        self.listener = listener
        isPrivate = listener.isEncrypted
    }

    public func channelOpened(_ channel: any SessionChannel) {
        guard register(channel.peer) else { return channel.close() }
        self.channel = channel
    }

    /// Opens the session for ``submit(_:)``; false if the node takes no more sessions.
    func open(answering calls: LinkCalls, from peer: SessionPeer) -> Bool {
        typedCalls = calls
        return register(peer)
    }

    private func register(_ peer: SessionPeer?) -> Bool {
        guard !context.isShuttingDown else { return false }
        let hasAddress = claimAddress(of: peer)
        guard hasAddress, let client = context.sessions.add(self, host: peer?.host ?? "")
        else {
            context.quotas.noteRejectedConnection(hasAddress ? .port : .address)
            addressPermit = nil
            return false
        }
        self.client = client
        let tenancy = context.quotas.tenancy
        slot = ConnectionSlot(in: context.shared.tenantConnections, under: tenancy, at: context.now)
        holder = tenancy.holder(for: .anonymous)
        host = peer?.host ?? ""
        login.tracked = peer?.tracked
        isPrivate = isPrivate || peer?.isLoopback == true
        lastActivity = context.now
        loginDeadline = context.now + Limits.loginNanosecondsMax
        return true
    }

    public var acceptsInput: Bool {
        isReadPaused =
            !(isWriting || phase != .serving || channel?.isWritable == true && canStartRequest)
        requestTickIfBlocked()
        return !isReadPaused
    }

    public func receive(_ bytes: UnsafeRawBufferPointer) {
        guard let now = beginInput() else { return }
        context.counters.receivedBytes &+= UInt64(bytes.count)
        let limits = limits
        // Dispatching a request can close the session, which resets `frames`.
        var frames = RequestFrames()
        swap(&frames, &self.frames)
        frames.bytesMax = needsLogin ? limits.loginBytes : limits.requestBytes
        frames.produceBytesMax = context.shared.settings.produceBytesMax(for: holder)
        do throws(RequestFrames.BadLength) {
            try frames.receive(bytes) { accept(.frame($0), arrivedAt: now) }
        } catch {
            rejectRequest()
        }
        if channel != nil { self.frames = frames }
        countBytes()
        context.sessions.enforceBufferBudget(of: holder)
    }

    func submit(_ request: InboundRequest) {
        guard let now = beginInput() else { return }
        accept(request, arrivedAt: now)
        countBytes()
        context.sessions.enforceBufferBudget(of: holder)
        readCompleted()
    }

    /// Returns the time of arrival, or nil if the input must be discarded.
    private func beginInput() -> Instant? {
        guard client != nil, phase == .serving else { return nil }
        let now = context.environment.clock.now
        context.shard.noteTime(now)
        lastActivity = context.now
        readCertificate()
        // A client may send nothing after its login but one long request.
        if holder == .unauthenticated, !assignHolder(for: login.identity(at: context.now)) {
            abort()
            return nil
        }
        return now
    }

    private func accept(_ request: InboundRequest, arrivedAt: Instant) {
        if backlog.isEmpty, canStartRequest, !mustWait(request) {
            start(request, arrivedAt: arrivedAt)
        } else {
            backlog.append(request, arrivedAt: arrivedAt)
        }
    }

    public func readCompleted() {
        scheduleFlush()
        front.flush()
    }

    public func channelBecameWritable() {
        flush()
        front.flush()
    }

    public func channelClosed() {
        guard let client, channel != nil else { return }
        guard hasUnprocessedRequests else { return release() }
        channel = nil
        frames = RequestFrames()
        // A long poll would hold up the requests behind it.
        front.fetches.cancel(client)
        scheduleFlush()
    }

    public func flush() {
        requestTickIfBlocked()
        guard !isWriting, client != nil else { return }
        if let typedCalls { return deliverReplies(to: typedCalls) }
        guard let channel else { return drain() }
        writeReplies(to: channel)
        guard self.channel != nil else { return }
        countBytes()
        if phase == .closing, replies.isEmpty {
            phase = .lingering
            lingerDeadline = context.now + Limits.lingerNanosecondsMax
            channel.closeOutput()
        }
        if isReadPaused { channel.resumeReading() }
    }

    var requiresLogin: Bool { context.requiresLogin(on: listener) || isProtected }

    private var isProtected: Bool { login.tracked?.policy.isProtected == true }

    /// Whether a login is required and the client has no valid one.
    var needsLogin: Bool { login.identity(at: context.now).isAnonymous && requiresLogin }

    func scope(of identity: Identity) -> CallerScope {
        gate.scope(
            of: identity,
            from: host,
            requiresPassword: listener.requiresPassword || isProtected,
            in: context
        )
    }

    /// Returns false if the caller already has as many connections as its quota or its share allows.
    func claimConnection(for identity: Identity) -> Bool {
        assignHolder(for: identity)
            && (isInternal || gate.claimConnection(for: identity, context.pipeline))
    }

    /// Applies `max.connections` and its variants.
    ///
    /// The node's own address has a reserve, so that an admin can undo a limit. It is not exempt, because a
    /// proxy can bring any number of remote clients from there.
    private func claimAddress(of peer: SessionPeer?) -> Bool {
        guard !isInternal, let peer,
            let address = HostAddress(String(peer.host.prefix { $0 != "%" }))
        else { return true }
        // Linux connects to every loopback address from 127.0.0.1.
        if isFromOwnAddress || ["127.0.0.1", "::ffff:127.0.0.1"].contains(peer.host) {
            addressPermit = context.shared.localReserve.admit(
                address,
                limit: .max,
                totalLimit: Limits.reservedLocalConnections
            )
            if addressPermit != nil { return true }
        }
        addressPermit = context.shared.addresses.admit(
            address,
            limit: context.metadata.connectionLimit(of: address),
            totalLimit: Int(context.metadata.clusterSettings[.connections])
        )
        return addressPermit != nil
    }

    /// Charges the connection and its buffers to the caller; false if its tenant has too many connections.
    private func assignHolder(for identity: Identity) -> Bool {
        let payer = context.quotas.tenancy.holder(for: identity)
        guard payer != holder else { return true }
        let isExempt = isInternal || scope(of: identity).permissions.isClusterAdmin
        guard slot?.assign(to: isExempt ? .admin : payer) == true else {
            if slot != nil { context.quotas.noteRejectedConnection(.share, of: payer) }
            return false
        }
        let held = (requestBytes, responseBytes)
        (requestBytes, responseBytes, pendingBytes) = (0, 0, 0)
        holder = payer
        (requestBytes, responseBytes) = held
        return true
    }

    /// The number of requests that have started and have no response yet.
    var pendingRequestCount: Int { replies.openCount }

    /// Reserves the next position in the response order, and returns its number.
    func beginRequest(_ api: KafkaAPI, byteCount: Int) -> UInt64 {
        if api == .produce { isProducer = true }
        return replies.open(byteCount: byteCount, isProduce: api == .produce)
    }

    /// Completes a request, with nil if the client gets no response.
    func complete(_ request: UInt64, with reply: Reply?) {
        replies.answer(request, reply)
        responseBytes = replies.waitingBytes + reservedBytes
        scheduleFlush()
    }

    /// Counts bytes that will become part of a response, or releases them if `byteCount` is negative.
    func reserve(_ byteCount: Int) {
        reservedBytes += byteCount
        responseBytes = replies.waitingBytes + reservedBytes
    }

    /// Ends the connection after a request for which the protocol has no error response.
    func rejectRequest() {
        context.counters.badRequests &+= 1
        closeAfterResponses()
    }

    /// Starts no more requests, and ends the connection once the pending ones are answered.
    func closeAfterResponses() {
        if phase == .serving { phase = .closing }
        backlog = RequestBacklog()
        scheduleFlush()
    }

    /// Ends the connection after this request, without responses to the ones that were pipelined behind it.
    func close(after request: UInt64) {
        replies.discard(after: request)
        closeAfterResponses()
    }

    /// Closes the channel and drops the backlog; records that have been dispatched are still written.
    func close() {
        guard let channel else { return release() }
        backlog = RequestBacklog()
        channel.close()
    }

    /// Closes the channel and frees all buffers at once, even in the middle of a response.
    func abort() {
        let channel = channel
        release()
        channel?.close()
    }

    /// Frees the session's buffers for other clients, gracefully if it has no unsent responses.
    func evict() {
        guard responseBytes == 0 else { return abort() }
        frames = RequestFrames()
        closeAfterResponses()
        countBytes()
    }

    /// Whether the client has left its socket full for at least this long.
    func isStalled(for nanoseconds: UInt64) -> Bool {
        channel?.isWritable == false && context.now >= lastWrite + nanoseconds
    }

    /// Enforces the login and idle timeouts, and resumes a connection that backpressure has paused.
    func tick() {
        let now = context.now
        if now >= loginDeadline, login.session == nil, needsLogin { return close() }
        if slot?.isEvicted(at: now) == true,
            needsLogin || !assignHolder(for: login.identity(at: now))
        {
            if needsLogin { context.quotas.noteRejectedConnection(.share) }
            return abort()
        }
        // The protocol has no error that fits every request. Clients reconnect, and try other brokers.
        if !mayAnswer, let (_, arrivedAt) = backlog.first,
            now >= arrivedAt + Limits.catchUpNanosecondsMax
        {
            return close()
        }
        if isBlocked { scheduleFlush() }
        if isWaitingForNode { lastActivity = now }
        // A client that reads slowly is not idle.
        let idleDeadline = max(lastActivity, lastWrite) + limits.idleNanoseconds
        if now >= (phase == .lingering ? lingerDeadline : idleDeadline) { close() }
    }

    /// Whether the session may have work that no event of its channel would resume.
    private var isBlocked: Bool { isReadPaused || !backlog.isEmpty || channel == nil }

    private func requestTickIfBlocked() {
        if isBlocked, let client { context.sessions.requestTick(for: client) }
    }

    /// Whether the node, and not a client that has stopped reading, holds up a request or a response.
    private var isWaitingForNode: Bool {
        guard replies.openCount == 0 else { return true }
        return (isReadPaused || !backlog.isEmpty || !replies.isEmpty)
            && channel?.isWritable != false
    }

    private var limits: ConnectionLimits { isInternal ? .builtIn : context.metadata.limits }

    private var canStartRequest: Bool {
        replies.owedCount < Limits.requestsInFlightMax
            && replies.openBytes < Limits.unansweredBytesMax
            && replies.waitingBytes + reservedBytes < Limits.queuedBytesMax
            && !(isProducer && front.appender.shouldPauseProducers(of: holder))
            && (pendingBytes == 0 || context.sessions.pending.available(to: holder) > 0)
            && !gate.isHolding(at: context.now) && (backlog.isEmpty || mayAnswer)
    }

    /// Whether the node's metadata may decide requests; until it may, only ApiVersions is answered.
    private var mayAnswer: Bool { context.pipeline.isReady }

    /// The metadata has the rules that map a certificate to a user.
    private func readCertificate() { if mayAnswer { front.login.readCertificate(of: self) } }

    /// Whether a quota, a share, the audit log or overload delays the request; shutdown waits for none.
    private func mustWait(_ request: InboundRequest) -> Bool {
        guard mayAnswer else {
            return login.isRaw || request.api != .apiVersions
        }
        guard !login.isRaw, !context.isShuttingDown else { return false }
        if request.byteCount > Limits.bulkRequestBytes,
            context.sessions.pending.available(to: holder) <= 0
        {
            return BudgetDelay.requests.note()
        }
        let scope = scope(of: login.identity(at: context.now))
        return gate.holds(request, of: scope, context.pipeline, at: context.now)
    }

    private var hasUnprocessedRequests: Bool { !backlog.isEmpty || replies.openProduceCount > 0 }

    private func start(_ request: InboundRequest, arrivedAt: Instant) {
        guard phase == .serving, let client else { return }
        RequestDispatcher(front: front, session: self, client: client, arrivedAt: arrivedAt)
            .dispatch(request)
    }

    /// Returns whether a request was taken from the backlog.
    private func startBackloggedRequest() -> Bool {
        guard let (request, arrivedAt) = backlog.first, canStartRequest, !mustWait(request) else {
            return false
        }
        backlog.removeFirst()
        readCertificate()
        if channel != nil || typedCalls != nil || request.api != .fetch {
            start(request, arrivedAt: arrivedAt)
        }
        return true
    }

    private func scheduleFlush() { context.sessions.scheduleFlush(self) }

    private func countBytes() {
        requestBytes = frames.heldBytes + backlog.byteCount
        pendingBytes = holder == .soleTenant ? 0 : replies.openBytes
        responseBytes = replies.waitingBytes + reservedBytes
    }

    /// Writes as much as the channel takes.
    ///
    /// Each buffer is flushed before the next is filled, so its memory is reused while it is in the cache.
    private func writeReplies(to channel: any SessionChannel) {
        isWriting = true
        var isCorked = false
        defer {
            isWriting = false
            if isCorked { channel.setCorked(false) }
        }
        while channel.isWritable {
            var byteCount = 0
            repeat {
                while byteCount < Limits.bytesPerBufferMax, channel.isWritable,
                    let part = replies.takePart()
                {
                    // The headers between file regions would otherwise be packets of their own.
                    if part.file != nil, !isCorked {
                        isCorked = true
                        channel.setCorked(true)
                    }
                    part.write(to: channel)
                    byteCount += part.byteCount
                }
            } while byteCount < Limits.bytesPerBufferMax && channel.isWritable
                && startBackloggedRequest()
            guard byteCount > 0 else { return }
            context.counters.sentBytes &+= UInt64(byteCount)
            lastWrite = context.now
            channel.flush()
        }
    }

    private func deliverReplies(to calls: LinkCalls) {
        repeat {
            replies.removeAnswered { reply in
                if let typed = reply.typed {
                    calls.complete(typed.correlation, with: typed.message)
                }
            }
        } while startBackloggedRequest()
        countBytes()
        if phase == .closing, replies.isEmpty { release() }
    }

    /// Processes a closed connection's backlog under the usual backpressure, and discards the responses.
    private func drain() {
        repeat { replies.removeAnswered() } while startBackloggedRequest()
        countBytes()
        if !hasUnprocessedRequests { release() }
    }

    private func release() {
        guard let client else { return }
        front.fetches.cancel(client)
        context.sessions.remove(client)
        front.shareRequests.didClose(client)
        gate.releaseConnection()
        slot = nil
        addressPermit = nil
        self.client = nil
        channel = nil
        typedCalls.take()?.end(.connectionLost)
        phase = .lingering
        frames = RequestFrames()
        backlog = RequestBacklog()
        replies = ReplyQueue()
        reservedBytes = 0
        countBytes()
    }
}
