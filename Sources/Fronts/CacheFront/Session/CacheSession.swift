internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
public import MartletNodeRuntime

/// The port that a client has connected to, and the two ends of its connection.
public struct CacheListener: Sendable {
    /// The same on every node.
    public var name = ""

    /// Where cluster clients are sent; without a host, to the one that they have connected to.
    public var host = ""
    public var port = 0
    public var localHost = ""
    public var localAddress = ""
    public var remoteAddress = ""
    let isEncrypted: Bool
    let requiresPassword: Bool

    /// How the audit log names the port; the admin API runs commands too.
    var api = AuditEvent.API.resp

    public init(isEncrypted: Bool, requiresPassword: Bool) {
        self.isEncrypted = isEncrypted
        self.requiresPassword = requiresPassword
    }
}

extension CacheFront {
    /// Wakes a session, never within this call, once the changes that were audited so far are safe.
    func wakeAfterAudit(_ number: UInt64) {
        context.pipeline.awaitAudit { [post = router.poster] in post { $0.sessions[number]?.wake() }
        }
    }
}

/// One client's connection: it parses requests, has them executed in order, and applies backpressure.
public final class CacheSession: ProtocolSession, CommandSource {
    private enum Phase {
        case running

        /// Until the next tick.
        case sleeping

        /// Until a login has been checked or a flush audited, or the shard has done its other work.
        case suspended

        /// The last reply has been written, and input is discarded.
        case closing(deadline: Instant)
    }

    private let front: CacheFront
    private let listener: CacheListener
    private var channel: (any SessionChannel)?
    private(set) var interpreter: Interpreter?
    private var parser = RequestParser(requestBytesMax: Limits.anonymousRequestBytes)
    private var phase = Phase.running
    private var number: UInt64 = 0
    private var isRunning = false
    private var needsFlush = false

    /// The bytes that the socket has been given since it was last writable.
    private var unsentBytes = 0

    /// The output that no allowance has limited, as of the last burst.
    private var unlimitedBytes = 0

    /// Since when the session has held much memory while it waits for its client, or for a blocking command.
    private var awaitsClientSince: Instant?

    /// When input last arrived during such a wait.
    private var inputAt = Instant.zero

    public init(_ front: CacheFront, listener: CacheListener) {
        self.front = front
        self.listener = listener
        parser.argumentsMax = front.node.settings.argumentsMax
    }

    var access: SessionAccess? { interpreter?.access }

    var isClosing: Bool { if case .closing = phase { true } else { false } }

    public var allowsHalfClosure: Bool { true }

    public var acceptsInput: Bool {
        guard let interpreter else { return true }
        let (claim, backlog) = (interpreter.client.claim, parser.bufferedBytes)
        if needsInput { return !claim.isWaiting }
        // Some clients send a whole pipeline first, and only reading shows that a blocked one has left.
        let awaitsClient = (unsentBytes > 0 || interpreter.isBlocked) && !claim.isExhausted
        if backlog < Limits.backlogBytes {
            return backlog < front.buffers.smallBytes || claim.hasRoom || awaitsClient
        }
        return awaitsClient && interpreter.isAdmitted
            && backlog < min(Limits.blockedBacklogBytes, front.node.settings.replyBytesMax)
    }

    /// Whether nothing else keeps the session from proceeding.
    private var needsInput: Bool {
        guard case .running = phase else { return false }
        return interpreter?.isIdle == true && unsentBytes == 0
    }

    /// The memory that the client keeps by not sending, not reading or blocking.
    private var keptBytes: Int {
        max(interpreter?.client.claim.reservedBytes ?? 0, parser.bufferedBytes)
    }

    public func channelOpened(_ channel: any SessionChannel) {
        self.channel = channel
        number = front.register(self)
        let access = SessionAccess(front, listener: listener, host: channel.peer?.host ?? "")
        access.tracked = channel.peer?.tracked
        let isPrivate = listener.isEncrypted || channel.peer?.isLoopback == true
        interpreter = Interpreter(front, number: number, access: access, isPrivate: isPrivate)
        access.takeSlot()
        if front.isShuttingDown { close() }
    }

    /// Closes the connection if it has not logged in, and must make room for others.
    func evictIfAnonymous(at now: Instant) {
        guard let access, access.slot?.isEvicted(at: now) == true else { return }
        // A client with a certificate need not have sent anything.
        resume()
        if !access.identity.isAnonymous, access.claimConnection() { return }
        access.slot = nil
        front.context.quotas.noteRejectedConnection(.share)
        close()
    }

    public func receive(_ bytes: UnsafeRawBufferPointer) {
        if isClosing { return }
        parser.append(bytes)
        if awaitsClientSince != nil, needsInput { inputAt = front.node.now().instant }
        // A socket that the client has closed is read even without room, and parsing takes more.
        guard let interpreter, interpreter.client.claim.isWaiting, needsInput else { return run() }
        accountForBuffers(of: interpreter)
    }

    public func readCompleted() { flush() }

    public func channelBecameWritable() {
        (unsentBytes, awaitsClientSince) = (0, nil)
        front.endStall(of: number)
        resume()
    }

    public func inputClosed() {
        interpreter?.input = .closed
        if isClosing { return channel?.closeWhenFlushed() ?? () }
        resume()
    }

    public func channelClosed() {
        interpreter?.client.subscriber.unsubscribeAll()
        interpreter?.input = .closed
        interpreter?.releaseMemory()
        access?.slot = nil
        (channel, interpreter) = (nil, nil)
        front.unregister(number)
    }

    /// TLS may take seconds to close, in which the client must neither take an element nor count as a subscriber.
    func close() {
        phase = .closing(deadline: .zero)
        interpreter?.client.subscriber.unsubscribeAll()
        interpreter?.client.meter?.note(isBlocked: false, isSubscribed: false)
        channel?.close()
    }

    /// Closes the connection if its login has been revoked, or its right to one of its channels.
    func reviewAccess() {
        guard front.isTrusted, let client = interpreter?.client else { return }
        if !client.access.refresh(at: front.node.now()) || !client.subscriber.isPermitted {
            close()
        }
    }

    func shedMemory(at now: Instant) {
        guard let interpreter else { return }
        let (claim, client) = (interpreter.client.claim, interpreter.client)
        accountForBuffers(of: interpreter)
        channel?.resumeReading()
        guard var since = awaitsClientSince, claim.delaysOthers || claim.isExhausted else { return }
        if !interpreter.isInTransaction { since = max(since, client.activity.at) }
        // While no other client lacks memory, a request may arrive at any rate.
        if !claim.delaysOthers, !front.node.wasShortOfBuffers(at: now) {
            since = max(since, inputAt)
        }
        let granted = UInt64(keptBytes) * Limits.slowClientNanosecondsPerByte
        if now >= since + Limits.slowClientNanoseconds + granted { close() }
    }

    func wake() {
        switch phase {
        case .closing(let deadline):
            let isOver = front.isShuttingDown || front.node.now().instant >= deadline
            isOver ? close() : front.wakeAtNextTick(number)
        case .running, .sleeping, .suspended:
            phase = .running
            resume()
        }
    }

    func finishLogin(_ outcome: LoginAttempt.Outcome) {
        interpreter?.muting { interpreter?.finishLogin(outcome) }
        wake()
    }

    /// Continues after anything but a read from the socket.
    func resume() {
        guard !isRunning else { return }
        run()
        flush()
    }

    private func run() {
        guard !isRunning, let channel, let interpreter else { return }
        guard !interpreter.client.subscriber.hasMissed else { return close() }
        isRunning = true
        defer { isRunning = false }
        if case .running = phase {
            switch proceed(interpreter, on: channel) {
            case .proceeded:
                phase = .suspended
                front.router.poster { [number] in $0.sessions[number]?.wake() }
            case .needsInput:
                if interpreter.input == .closed || front.isShuttingDown { finish(interpreter) }
            case .blocked: break
            case .sleeps:
                phase = .sleeping
                front.wakeAtNextTick(number)
            case .logsIn: phase = .suspended
            case .audits:
                phase = .suspended
                return front.wakeAfterAudit(number)
            case .quits: finish(interpreter)
            }
            writeOutput(of: interpreter)
        }
        accountForBuffers(of: interpreter)
        if unsentBytes > 0, !acceptsInput { front.beginStall(of: number) }
    }

    /// Executes commands until something must be waited for; `proceeded` means that the burst was long.
    private func proceed(
        _ interpreter: Interpreter,
        on channel: any SessionChannel
    ) -> Interpreter.Progress {
        guard interpreter.beginBurst(certificateName: channel.certificateName) else {
            return .quits
        }
        defer { interpreter.endBurst() }
        let deadline = interpreter.now.instant + Limits.burstNanoseconds
        let claim = interpreter.client.claim
        for count in 1...Limits.commandsPerBurst {
            // Short bursts of plain commands, which are the most common, never read the clock.
            let isDue =
                exchange(&interpreter.mayHaveTakenLong, with: false) || count.isMultiple(of: 8)
            if isDue, count > 1, front.node.now().instant >= deadline { break }
            if interpreter.output.count >= Limits.outputBytes { writeOutput(of: interpreter) }
            guard unsentBytes == 0, self.channel != nil else { return .blocked }
            if interpreter.writePushes() { continue }
            if interpreter.client.isLeaving, interpreter.isIdle { return .quits }
            let progress = interpreter.muting {
                guard interpreter.hasSealedRound else { return next(interpreter) }
                if interpreter.input != .closed {
                    interpreter.input = acceptsInput ? .open : .paused
                }
                defer { if interpreter.isIdle { awaitsClientSince = nil } }
                return interpreter.continueRound()
            }
            guard progress == .proceeded else { return progress }
            if claim.isOverdrawn, interpreter.isIdle, !interpreter.isInTransaction {
                writeOutput(of: interpreter)
                if unsentBytes == 0 { claim.settle(reserved: 0, unreserved: parser.heldBytes) }
            }
        }
        return .proceeded
    }

    private func next(_ interpreter: Interpreter) -> Interpreter.Progress {
        parser.requestBytesMax =
            interpreter.isAdmitted
            ? min(Limits.requestBytes, front.node.inputBytesMax) : Limits.anonymousRequestBytes
        do throws(ProtocolError) {
            guard !front.isShuttingDown, try parser.parse() else {
                return interpreter.sealRound() ? .proceeded : .needsInput
            }
        } catch {
            if interpreter.sealRound() { return .proceeded }
            interpreter.output.error("ERR Protocol error: \(error.reason)")
            return .quits
        }
        if parser.request.count > Limits.unreservedArguments,
            let wait = reserveArguments(interpreter)
        {
            return wait
        }
        let (progress, isConsumed) = interpreter.handle(parser.request)
        guard isConsumed else { return progress }
        parser.consume()
        if progress == .proceeded, parser.bufferedBytes > 0 {
            interpreter.executePlainCommands(from: &parser)
        }
        return progress
    }

    /// Returns nil if the parsed request may be handled; as keys, short arguments take many times their size.
    private func reserveArguments(_ interpreter: Interpreter) -> Interpreter.Progress? {
        let claim = interpreter.client.claim
        let size = parser.request.byteCount + 4 * Limits.argumentBytes * parser.request.count
        let wanted = interpreter.heldBytes + Self.cost(ofRequest: size)
        guard interpreter.isAdmitted, !claim.reserveIfFree(wanted) else { return nil }
        if interpreter.sealRound() { return .proceeded }
        guard !claim.reserve(wanted) else { return nil }
        parser.rewind()
        return .blocked
    }

    /// It is a little more than the request's round will reserve, which then need not wait again.
    private static func cost(ofRequest byteCount: Int) -> Int {
        (1 + Limits.transitCopies) * byteCount + byteCount / 8
    }

    private func writeOutput(of interpreter: Interpreter) {
        let count = interpreter.output.count
        guard count > 0, let channel else { return }
        channel.write(interpreter.output.slice)
        interpreter.releaseOutput()
        needsFlush = true
        // TLS holds back what is not flushed, and the channel would stay writable.
        guard count >= Limits.outputBytes || !channel.isWritable else { return }
        channel.flush()
        if !channel.isWritable { unsentBytes += count }
    }

    private func flush() {
        if needsFlush {
            needsFlush = false
            channel?.flush()
        }
        channel?.resumeReading()
    }

    private func finish(_ interpreter: Interpreter) {
        writeOutput(of: interpreter)
        interpreter.client.subscriber.unsubscribeAll()
        phase = .closing(deadline: front.node.now().instant + Limits.lingerNanoseconds)
        parser = RequestParser(requestBytesMax: 0)
        // A client that has stopped sending may take as long as it likes to read.
        guard interpreter.input != .closed, !front.isShuttingDown else {
            return channel?.closeWhenFlushed() ?? ()
        }
        channel?.closeOutput()
        front.wakeAtNextTick(number)
    }

    /// Settles the claim, and reserves for an incomplete request all that it will take until its reply.
    private func accountForBuffers(of interpreter: Interpreter) {
        guard channel != nil else { return }
        let (claim, small) = (interpreter.client.claim, front.buffers.smallBytes)
        claim.transfer(to: interpreter.access.holder)
        var reserved = interpreter.heldBytes + unsentBytes
        // A complete request may be waiting, which only the grant resumes.
        if needsInput, interpreter.isAdmitted, !claim.isWaiting || parser.bufferedBytes == 0 {
            let wanted = reserved + Self.cost(ofRequest: parser.expectedBytes)
            if claim.reserve(wanted) { reserved = wanted }
        }
        // The positions of short arguments take more than their bytes; a long request is not parsed twice.
        if claim.isWaiting, parser.bufferedBytes <= Limits.backlogBytes { parser.rewind() }
        if parser.heldBytes + interpreter.output.bytes.capacity > small / 2, !claim.hasRoom {
            parser.releaseSpareCapacity()
            interpreter.output.releaseSpareCapacity()
        }
        let subscribed = interpreter.client.subscriber.heldBytes
        claim.settle(
            reserved: reserved,
            unreserved: parser.heldBytes + interpreter.output.bytes.capacity + subscribed
        )
        let awaitsClient =
            unsentBytes > 0
            || !claim.isWaiting && (needsInput || interpreter.isBlocked && !interpreter.isFetching)
        awaitsClientSince =
            awaitsClient && keptBytes > small ? awaitsClientSince ?? interpreter.now.instant : nil
        // Published messages and descriptions of the server exist before they can be reserved.
        let isUnlimited =
            subscribed > 0 || interpreter.client.activity.command?.describesServer == true
        let former = exchange(&unlimitedBytes, with: isUnlimited ? subscribed + unsentBytes : 0)
        if unlimitedBytes > max(former, small, Limits.outputBytes), claim.isExhausted {
            front.node.noteShortageOfBuffers()
            close()
        }
    }
}

extension Command {
    fileprivate var describesServer: Bool {
        self == .client || self == .cluster || self == .command || self == .pubsub
    }
}
