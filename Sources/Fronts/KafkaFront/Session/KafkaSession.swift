internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
public import MartletNodeRuntime

/// One client connection: it frames requests for its ``CallerSession``, and writes the responses.
///
/// Requests are read only while the client reads its responses. The session outlives its channel until
/// every completely received request has been processed, like Kafka's `Selector.closingChannels`, because
/// a producer with acks=0 closes without waiting for anything.
public final class KafkaSession: ProtocolSession {
    private let front: KafkaFront
    private let context: HandlerContext
    let caller: CallerSession

    /// Whether the client has the address that it connected to, as a program or a proxy on the node's machine does.
    public var isFromOwnAddress = false

    /// Non-nil until the client disconnects.
    private(set) var channel: (any SessionChannel)?
    private var addressPermit: AddressCounts.Permit?
    private(set) var frames = RequestFrames()

    /// Non-nil once the output is shut down, and the client is expected to close.
    private var lingerDeadline: Instant?

    /// When the client last sent something, or was last seen waiting for the node.
    private var lastActivity = Instant.zero
    private var lastWrite = Instant.zero
    private var isReadPaused = false

    /// The checks since the client last made progress, and the input that has arrived meanwhile.
    private var silence = (checks: 0, byteCount: 0)

    /// Whether `writeReplies` is running; the channel may call back during it.
    private var isWriting = false

    public convenience init(_ front: KafkaFront, listener: KafkaListener) {
        self.init(front, listener: listener, internalCaller: nil)
    }

    /// `internalCaller` is the caller of another node's feature, whose requests arrive through a tunnel.
    init(_ front: KafkaFront, listener: KafkaListener, internalCaller: Identity?) {
        self.front = front
        context = front.context
        caller = CallerSession(front, listener: listener, internalCaller: internalCaller)
    }

    public func channelOpened(_ channel: any SessionChannel) {
        guard claimAddress(of: channel.peer) else {
            context.quotas.noteRejectedConnection(.address)
            return channel.close()
        }
        guard caller.open(answering: .connection(self), from: channel.peer) else {
            addressPermit = nil
            return channel.close()
        }
        self.channel = channel
        lastActivity = context.now
    }

    public var acceptsInput: Bool {
        isReadPaused =
            !(isWriting || caller.isClosing
            || channel?.isWritable == true && caller.canStartRequest && caller.reserveInput())
        caller.requestTickIfBlocked()
        return !isReadPaused
    }

    public func receive(_ bytes: UnsafeRawBufferPointer) {
        guard let now = caller.beginInput() else { return }
        lastActivity = context.now
        silence.byteCount += bytes.count
        if silence.byteCount >= Limits.smallRequestBytes || frames.heldBytes == 0 {
            silence = (0, 0)
        }
        context.counters.receivedBytes &+= UInt64(bytes.count)
        let limits = limits
        // Dispatching a request can close the session, which resets `frames`.
        var frames = exchange(&self.frames, with: RequestFrames())
        frames.allocatesAhead = context.buffers.hasSpareBuffers
        frames.bytesMax = caller.needsLogin ? limits.loginBytes : limits.requestBytes
        frames.produceBytesMax = context.shared.settings.produceBytesMax(
            for: caller.holder,
            isInternal: caller.isInternal
        )
        do throws(RequestFrames.BadLength) {
            try frames.receive(bytes) { caller.accept(.frame($0), arrivedAt: now) }
        } catch {
            caller.rejectRequest()
        }
        // Only a Produce request can be kept within the limit as it arrives.
        if frames.receivedBytes / 2 > frames.produceBytesMax {
            caller.rejectRequest()
        } else if channel != nil {
            self.frames = frames
        }
        caller.endInput()
    }

    public func readCompleted() {
        caller.scheduleFlush()
        front.flush()
    }

    public func channelBecameWritable() {
        caller.flush()
        front.flush()
    }

    public func channelClosed() {
        guard let client = caller.client, channel != nil else { return }
        guard hasUnprocessedRequests else { return caller.release() }
        channel = nil
        discardInput()
        // A long poll would hold up the requests behind it.
        front.fetches.cancel(client)
        caller.scheduleFlush()
    }

    var isDisconnected: Bool { channel == nil }
    var isReading: Bool { !isDisconnected && !isReadPaused }

    func discardInput() { frames = RequestFrames() }

    func sessionEnded() {
        channel = nil
        addressPermit = nil
        discardInput()
    }

    func flush() {
        guard !isWriting else { return }
        guard let channel else { return drain() }
        writeReplies(to: channel)
        guard self.channel != nil else { return }
        caller.countBytes()
        if caller.isClosing, lingerDeadline == nil, caller.replies.isEmpty {
            lingerDeadline = context.now + Limits.lingerNanosecondsMax
            channel.closeOutput()
        }
        if isReadPaused { channel.resumeReading() }
    }

    /// Applies `max.connections` and its variants.
    ///
    /// The node's own address has a reserve, so that an admin can undo a limit. It is not exempt, because a
    /// proxy can bring any number of remote clients from there.
    private func claimAddress(of peer: SessionPeer?) -> Bool {
        guard !caller.isInternal, let peer,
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

    /// Whether the client has left its socket full for at least this long.
    func isStalled(for nanoseconds: UInt64) -> Bool {
        channel?.isWritable == false && context.now >= lastWrite + nanoseconds
    }

    /// Whether the client has long sent next to nothing, although the node did not hold it up.
    var isSilent: Bool { silence.checks > Limits.silentChecksMax }

    /// Counts the client's silence, and passes on an overdraft that it does not use or that other tenants need.
    ///
    /// Counting checks, and not time, keeps a pause of the node from being blamed on its clients.
    func checkInput() {
        let claim = caller.claim
        let isHeldUp =
            isDisconnected || claim.isWaiting || isReadPaused && channel?.isWritable == true
        silence.checks = isHeldUp ? 0 : silence.checks + 1
        guard claim.delaysOtherHolders || claim.isOverdrawn && silence.checks > 1 else { return }
        claim.settle(reserved: 0)
        caller.countBytes()
    }

    /// Enforces the idle and linger timeouts.
    func tick() {
        if isWaitingForNode { lastActivity = context.now }
        // A client that reads slowly is not idle.
        let idleDeadline = max(lastActivity, lastWrite) + limits.idleNanoseconds
        if context.now >= lingerDeadline ?? idleDeadline { caller.close() }
    }

    /// Whether the node, and not a client that has stopped reading, holds up a request or a response.
    private var isWaitingForNode: Bool {
        guard caller.replies.openCount == 0 else { return true }
        return (isReadPaused || !caller.backlog.isEmpty || !caller.replies.isEmpty)
            && channel?.isWritable != false
    }

    private var limits: ConnectionLimits { caller.isInternal ? .builtIn : context.metadata.limits }

    private var hasUnprocessedRequests: Bool {
        !caller.backlog.isEmpty || caller.replies.openProduceCount > 0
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
                    let part = caller.takeReplyPart()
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
                && caller.startBackloggedRequest()
            guard byteCount > 0 else { return }
            context.counters.sentBytes &+= UInt64(byteCount)
            (lastWrite, silence.checks) = (context.now, 0)
            channel.flush()
        }
    }

    /// Processes a closed connection's backlog under the usual backpressure, and discards the responses.
    private func drain() {
        caller.removeReplies { _ in }
        if !hasUnprocessedRequests { caller.release() }
    }
}
