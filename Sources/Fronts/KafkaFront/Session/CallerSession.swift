internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// One caller's requests at this broker: it admits them, charges them, and keeps their responses in order.
///
/// A connection's ``KafkaSession`` and the features of this node both submit to one, so they have the same
/// permissions, quotas and budgets.
final class CallerSession: FlushableSession {
    /// What takes the responses.
    enum Recipient {
        case connection(KafkaSession)
        case feature(LinkCalls)
    }

    private let front: KafkaFront
    private let context: HandlerContext
    let listener: KafkaListener

    /// Whether the caller is a node's own, whose names are stored ones or were screened by another front.
    let isInternal: Bool

    /// Both are non-nil while the session is in the ``SessionRegistry``.
    private(set) var client: ClientConnection?
    private var recipient: Recipient?

    /// Whether no more requests start.
    private(set) var isClosing = false
    var login: Login
    private var loginDeadline = Instant.zero
    private var gate = SessionGate()
    private var slot: ConnectionSlot?

    /// Who pays for the session's buffers.
    private(set) var holder = BudgetHolder.soleTenant

    /// The caller's IP address.
    private(set) var host = ""

    /// Whether the connection is encrypted or stays on this machine.
    private(set) var isPrivate: Bool

    private(set) var backlog = RequestBacklog()
    private(set) var replies = ReplyQueue()

    /// Whether the caller has sent records, which subjects it to producer backpressure.
    private var isProducer = false
    var isFlushScheduled = false

    /// The buffers that are reserved for the next request to start.
    let claim: BufferQueue.Claim

    /// Bytes of partial and backlogged requests beyond the claim; a small request makes no claim.
    private(set) var unclaimedBytes = 0 {
        didSet { context.buffers.unclaimed.add(unclaimedBytes - oldValue, for: holder) }
    }

    /// Bytes of queued responses, including ``reservedBytes``.
    private(set) var responseBytes = 0 {
        didSet { context.buffers.addResponseBytes(responseBytes - oldValue, for: holder) }
    }

    /// Bytes of requests that have started and have no response yet, except those of a sole tenant's producer.
    private var pendingBytes = 0 {
        didSet { context.buffers.pending.add(pendingBytes - oldValue, for: holder) }
    }

    /// The same of a producer, for every tenant.
    private var producingBytes = 0 {
        didSet { context.buffers.producing.add(producingBytes - oldValue, for: holder) }
    }

    /// An upper bound of the records that are being read from disk for this session.
    private var reservedBytes = 0

    /// `internalCaller` is the caller of a feature, which a node has already authenticated.
    init(_ front: KafkaFront, listener: KafkaListener, internalCaller: Identity?) {
        self.front = front
        context = front.context
        self.listener = listener
        isInternal = internalCaller != nil
        login = Login(authenticatedAs: internalCaller ?? .anonymous)
        isPrivate = listener.isEncrypted
        claim = BufferQueue.Claim(on: front.context.buffers.requests, for: .soleTenant)
    }

    /// Registers the session; false if the node takes no more.
    func open(answering recipient: Recipient, from peer: SessionPeer?) -> Bool {
        guard !context.isShuttingDown else { return false }
        guard let client = context.sessions.add(self, host: peer?.host ?? "") else {
            context.quotas.noteRejectedConnection(.port)
            return false
        }
        (self.client, self.recipient) = (client, recipient)
        let tenancy = context.quotas.tenancy
        slot = ConnectionSlot(in: context.shared.tenantConnections, under: tenancy, at: context.now)
        holder = tenancy.holder(for: .anonymous)
        claim.transfer(to: holder)
        claim.onGrant = { [unowned self] in scheduleFlush() }
        host = peer?.host ?? ""
        login.tracked = peer?.tracked
        isPrivate = isPrivate || peer?.isLoopback == true
        loginDeadline = context.now + Limits.loginNanosecondsMax
        return true
    }

    /// Nil for a feature of this node.
    var connection: KafkaSession? {
        if case .connection(let connection) = recipient { connection } else { nil }
    }

    /// Takes one request that arrives between the shard's turns.
    func submit(_ request: InboundRequest) {
        guard let now = beginInput() else { return }
        accept(request, arrivedAt: now)
        endInput()
        scheduleFlush()
        front.flush()
    }

    /// Returns the time of arrival, or nil if the input must be discarded.
    func beginInput() -> Instant? {
        guard client != nil, !isClosing else { return nil }
        let now = context.environment.clock.now
        context.shard.noteTime(now)
        readCertificate()
        // A client may send nothing after its login but one long request.
        if holder == .unauthenticated, !assignHolder(for: login.identity(at: context.now)) {
            abort()
            return nil
        }
        return now
    }

    func accept(_ request: InboundRequest, arrivedAt: Instant) {
        if request.api == .produce, !login.isRaw { isProducer = true }
        if backlog.isEmpty, canStartRequest, !mustWait(request) {
            start(request, arrivedAt: arrivedAt)
        } else {
            backlog.append(request, arrivedAt: arrivedAt)
        }
    }

    /// Whether the incomplete request may be read further; if it must wait for buffers, their grant resumes it.
    func reserveInput() -> Bool {
        guard backlog.isEmpty else { return false }
        guard let needed = connection?.frames.heldBytes,
            needed > context.buffers.requests.smallBytes
        else {
            return true
        }
        guard claim.reserve(needed) else { return false }
        if unclaimedBytes > 0 { countBytes() }
        return true
    }

    func endInput() {
        countBytes()
        context.buffers.enforceBufferBudget(of: holder)
    }

    func scheduleFlush() { context.sessions.scheduleFlush(self) }

    func flush() {
        requestTickIfBlocked()
        switch recipient {
        case .connection(let connection): connection.flush()
        case .feature(let calls):
            removeReplies { reply in
                if let typed = reply.typed {
                    calls.complete(typed.correlation, with: typed.message)
                }
            }
            if isClosing, replies.isEmpty { release() }
        case nil: return
        }
    }

    func takeReplyPart() -> ReplyPart? { replies.takePart() }

    /// Removes the responses that are ready, and starts the requests that have waited behind them.
    func removeReplies(_ take: (Reply) -> Void) {
        repeat { replies.removeAnswered(take) } while startBackloggedRequest()
        countBytes()
    }

    private var isProtected: Bool { login.tracked?.policy.isProtected == true }

    /// Whether a login is required and the caller has no valid one.
    var needsLogin: Bool {
        login.identity(at: context.now).isAnonymous
            && (context.requiresLogin(on: listener) || isProtected)
    }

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

    /// Charges the connection and its buffers to the caller; false if its tenant has too many connections.
    private func assignHolder(for identity: Identity) -> Bool {
        let payer = context.quotas.tenancy.holder(for: identity)
        guard payer != holder else { return true }
        let isExempt = isInternal || scope(of: identity).permissions.isClusterAdmin
        guard slot?.assign(to: isExempt ? .admin : payer) == true else {
            if slot != nil { context.quotas.noteRejectedConnection(.share, of: payer) }
            return false
        }
        let held = (unclaimedBytes, responseBytes)
        (unclaimedBytes, responseBytes, pendingBytes, producingBytes) = (0, 0, 0, 0)
        holder = payer
        claim.transfer(to: payer)
        (unclaimedBytes, responseBytes) = held
        return true
    }

    /// Reserves the next position in the response order, and returns its number.
    func beginRequest(_ api: KafkaAPI, byteCount: Int) -> UInt64 {
        if api == .produce { producingBytes += byteCount }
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
        isClosing = true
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
        guard let channel = connection?.channel else { return release() }
        backlog = RequestBacklog()
        channel.close()
    }

    /// Closes the channel and frees all buffers at once, even in the middle of a response.
    func abort() {
        let channel = connection?.channel
        release()
        channel?.close()
    }

    /// Frees the session's buffers for other clients, gracefully if it has no unsent responses.
    func evict() {
        context.counters.evictions &+= 1
        guard responseBytes == 0 else { return abort() }
        connection?.discardInput()
        closeAfterResponses()
        countBytes()
    }

    /// Enforces the timeouts, and resumes a session that backpressure has paused.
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
        connection?.tick()
    }

    /// Whether the session may have work that no event of a channel would resume.
    private var isBlocked: Bool { !backlog.isEmpty || connection?.isReading != true }

    func requestTickIfBlocked() {
        if isBlocked, let client { context.sessions.requestTick(for: client) }
    }

    var canStartRequest: Bool {
        replies.owedCount < Limits.requestsInFlightMax
            && replies.openBytes < Limits.unansweredBytesMax
            && replies.waitingBytes + reservedBytes < Limits.queuedBytesMax
            && !(isProducer && front.appender.shouldPauseProducers(of: holder))
            && (pendingBytes == 0 || context.buffers.pending.available(to: holder) > 0)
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
            holder != .soleTenant || request.api != .produce,
            context.buffers.pending.available(to: holder) <= 0
        {
            return BudgetDelay.requests.note()
        }
        // The partitions and the journal reject what is beyond their limits, which such a producer would lose.
        if context.buffers.isFullOfProduces(for: holder), request.expectsNoResponse {
            return BudgetDelay.requests.note()
        }
        let scope = scope(of: login.identity(at: context.now))
        return gate.holds(request, of: scope, context.pipeline, at: context.now)
    }

    private func start(_ request: InboundRequest, arrivedAt: Instant) {
        guard !isClosing, let client else { return }
        // The next request waits its turn.
        claim.settle(reserved: 0)
        RequestDispatcher(front: front, session: self, client: client, arrivedAt: arrivedAt)
            .dispatch(request)
    }

    /// Returns whether a request was taken from the backlog.
    func startBackloggedRequest() -> Bool {
        guard let (request, arrivedAt) = backlog.first, canStartRequest, !mustWait(request) else {
            return false
        }
        backlog.removeFirst()
        readCertificate()
        if request.api != .fetch || connection?.isDisconnected != true {
            start(request, arrivedAt: arrivedAt)
        }
        return true
    }

    func countBytes() {
        let needed = backlog.byteCount + (connection?.frames.heldBytes ?? 0)
        let received = backlog.byteCount + (connection?.frames.receivedBytes ?? 0)
        if needed < claim.reservedBytes { claim.settle(reserved: needed) }
        // Most pages of a large buffer are untouched until its bytes arrive.
        let resident = max(received, min(needed, Limits.smallRequestBytes))
        unclaimedBytes = max(0, resident - claim.reservedBytes)
        let isProducing = replies.openProduceCount > 0
        let open = replies.openBytes + replies.openCount * Limits.openRequestBytes
        pendingBytes = isProducing && holder == .soleTenant ? 0 : open
        producingBytes = isProducing ? replies.openBytes : 0
        responseBytes = replies.waitingBytes + reservedBytes
    }

    /// Ends the session, and frees all that it holds.
    func release() {
        guard let client else { return }
        front.fetches.cancel(client)
        context.sessions.remove(client)
        front.shareRequests.didClose(client)
        gate.releaseConnection()
        slot = nil
        self.client = nil
        switch recipient.take() {
        case .connection(let connection): connection.sessionEnded()
        case .feature(let calls): calls.end(.connectionLost)
        case nil: break
        }
        isClosing = true
        backlog = RequestBacklog()
        replies = ReplyQueue()
        reservedBytes = 0
        claim.release()
        countBytes()
    }
}
