internal import Bytes
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model
public import NIOCore
internal import Transport

/// One client's connection: requests in, answers out in the same order.
///
/// Lives on the front's event loop. What a client does not read is not made without end: requests
/// are read only while its answers go out.
///
/// The connection outlives its socket until every completely received request has been processed, like
/// Kafka's `Selector.closingChannels`: a producer with acks=0 closes without waiting for anything.
public final class KafkaConnection: ChannelInboundHandler, ChannelOutboundHandler {
    public typealias InboundIn = ByteBuffer
    public typealias OutboundIn = ByteBuffer
    public typealias OutboundOut = IOData

    let front: KafkaFront
    var replies = ReplyQueue()

    /// The number by which the front knows it; its waiters carry it.
    private(set) var number: UInt32?

    /// Later connections have higher ones.
    var order: UInt64 = 0

    /// Where its client is, as Kafka writes it.
    private(set) var host = ByteSlice.empty

    var login = Login()

    /// Whether nobody can listen: it is encrypted, or does not leave the machine.
    private(set) var isPrivate: Bool

    /// When the client must have logged in, where that is demanded.
    private var loginUntil = Instant.zero

    /// Closed then, unless something comes or is owed.
    private var idleUntil = Instant.zero

    private var frames = RequestFrames()
    private var context: ChannelHandlerContext?
    private var isFlushNoted = false
    private var isTurnWanted = false
    private var isReadHeldBack = false

    let listener: KafkaListener

    /// Its client has sent records: it has to wait when they come faster than the disk takes them.
    var isProducer = false

    /// The socket is being given what it takes, and may say meanwhile that it takes more.
    private var isWriting = false

    /// When the socket last took something.
    private var tookAt = Instant.zero

    /// Requests that came with others and wait until some of those are answered.
    private var waiting = RequestBacklog()

    /// What comes is dropped; it closes once all that is owed is out and the client has closed.
    private(set) var isLeaving = false
    private var isCloseOrdered = false

    /// Of requests that are not whole, or wait until others are answered.
    private(set) var gatheredBytes = 0 {
        didSet { front.gatheredBytes += gatheredBytes - oldValue }
    }

    /// Of answers that its client has not taken.
    private(set) var unsentBytes = 0 {
        didSet { front.unsentBytes += unsentBytes - oldValue }
    }

    /// What is read from disk for answers to it, at most.
    var promisedBytes = 0 {
        didSet { countUnsent() }
    }

    /// What it takes of the memory that all share.
    var heldBytes: Int { gatheredBytes + unsentBytes }

    public init(_ front: KafkaFront, listener: KafkaListener) {
        self.front = front
        self.listener = listener
        isPrivate = listener.isEncrypted
    }

    private(set) var eventLoop: (any EventLoop)?

    public func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        eventLoop = context.eventLoop
        host = ByteSlice("/" + (context.remoteAddress?.ipAddress ?? ""))
        isPrivate = isPrivate || context.remoteAddress?.isLoopback == true
        guard let (number, firstRequest) = front.add(self) else {
            return context.close(promise: nil)
        }
        self.number = number
        idleUntil = front.now + Limits.idleNanosecondsMax
        loginUntil = front.now + Limits.loginNanosecondsMax
        replies = ReplyQueue(firstRequest: firstRequest)
    }

    public func handlerRemoved(context: ChannelHandlerContext) { disconnect() }

    public func channelInactive(context: ChannelHandlerContext) {
        disconnect()
        context.fireChannelInactive()
    }

    public func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // After a reset NIO ends the read without this event, and TLS would keep what it has decrypted.
        if error is IOError { context.pipeline.syncOperations.fireChannelReadComplete() }
        // The socket or TLS failed; nothing can be said to this client any longer.
        context.close(promise: nil)
    }

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard number != nil, !isLeaving else { return }
        idleUntil = front.now + Limits.idleNanosecondsMax
        frames.bytesMax =
            front.isStranger(self) ? Limits.strangerRequestBytesMax : Limits.requestBytesMax
        unwrapInboundIn(data).withUnsafeReadableBytes { bytes in
            front.counters.receivedBytes &+= UInt64(bytes.count)
            do throws(RequestFrames.BadLength) {
                try frames.receive(bytes) { take($0) }
            } catch {
                front.counters.badRequests &+= 1
                leave()
            }
        }
        countGathered()
        front.makeRoom()
    }

    public func channelReadComplete(context: ChannelHandlerContext) {
        askForTurn()
        flush()
        context.fireChannelReadComplete()
    }

    public func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { flush() }
        context.fireChannelWritabilityChanged()
    }

    public func read(context: ChannelHandlerContext) {
        // NIO asks during a write only if the write failed: the last chance to read what has arrived.
        guard isWriting || isLeaving || context.channel.isWritable && mayTakeMore else {
            isReadHeldBack = true
            return
        }
        context.read()
    }

    private func countGathered() {
        gatheredBytes = frames.heldBytes + waiting.byteCount
    }

    private func countUnsent() { unsentBytes = replies.waitingBytes + promisedBytes }

    /// Whether another request may be under way.
    private var mayTakeMore: Bool {
        replies.owedCount < Limits.requestsInFlightMax
            && replies.openBytes < Limits.unansweredBytesMax
            && replies.waitingBytes + promisedBytes < Limits.queuedBytesMax
            && !(isProducer && front.shouldPauseProducers)
    }

    private func take(_ request: ByteSlice) {
        guard waiting.isEmpty, mayTakeMore else { return waiting.append(request) }
        serve(request)
    }

    private func serve(_ request: ByteSlice) {
        guard !isLeaving else { return }
        front.serve(request, on: self)
    }

    /// The shard has something to do; it is asked for once a burst.
    func wantTurn() { isTurnWanted = true }

    private func askForTurn() {
        guard isTurnWanted else { return }
        isTurnWanted = false
        front.requestTurn()
    }

    /// Answers a request; nil: the client is told nothing.
    func answer(_ request: UInt64, _ reply: Reply?) {
        replies.answer(request, reply)
        countUnsent()
        noteOutput()
    }

    /// Says no more: the client broke the protocol where it has no word for that.
    func leave() {
        isLeaving = true
        waiting = RequestBacklog()
        noteOutput()
    }

    /// What it holds goes, to make room for others.
    func surrenderRoom() {
        guard unsentBytes == 0 else { return abandon() }
        frames = RequestFrames()
        leave()
        countGathered()
    }

    /// Ends in the middle of an answer, which its client does not take.
    func abandon() {
        let context = context
        isLeaving = true
        forget()
        context?.close(promise: nil)
    }

    private func noteOutput() {
        guard !isFlushNoted else { return }
        isFlushNoted = true
        front.noteUnflushed(self)
    }

    func flush() {
        isFlushNoted = false
        guard !isWriting else { return }
        guard let context else { return drain() }
        writeReplies(to: context)
        guard number != nil, self.context != nil else { return askForTurn() }
        countUnsent()
        if gatheredBytes > 0 { countGathered() }
        if isLeaving {
            if replies.isEmpty, !isCloseOrdered {
                isCloseOrdered = true
                idleUntil = front.now + Limits.leavingNanosecondsMax
                context.writeLast(
                    wrapOutboundOut(.byteBuffer(context.channel.allocator.buffer(capacity: 0)))
                )
            }
        }
        if isReadHeldBack, isLeaving || context.channel.isWritable && mayTakeMore {
            isReadHeldBack = false
            context.read()
        }
        askForTurn()
    }

    /// As much as the socket takes; the rest waits where it is.
    ///
    /// One buffer is gone before the next is filled: so it is still in the processor's cache, and its
    /// memory serves again.
    private func writeReplies(to context: ChannelHandlerContext) {
        isWriting = true
        var isCorked = false
        defer {
            isWriting = false
            if isCorked { context.cork(false) }
        }
        while self.context != nil, context.channel.isWritable {
            var byteCount = 0
            repeat {
                while byteCount < Limits.bytesPerBufferMax, context.channel.isWritable,
                    let part = replies.takePart(context.channel.allocator)
                {
                    // What stands between files would be packets of its own, each waking the client.
                    if part.file != nil, !isCorked {
                        isCorked = true
                        context.cork(true)
                    }
                    write(part, to: context)
                    byteCount += part.byteCount
                }
            } while byteCount < Limits.bytesPerBufferMax && context.channel.isWritable
                && serveWaiting()
            guard byteCount > 0 else { return }
            front.counters.sentBytes &+= UInt64(byteCount)
            tookAt = front.now
            context.flush()
        }
    }

    /// Whether a request that waited has been taken up.
    private func serveWaiting() -> Bool {
        guard !waiting.isEmpty, mayTakeMore, let request = waiting.popFirst() else { return false }
        if context != nil || !Self.isFetch(request) { serve(request) }
        return true
    }

    private func write(_ part: ReplyPart, to context: ChannelHandlerContext) {
        if part.buffer.readableBytes > 0 {
            context.write(wrapOutboundOut(.byteBuffer(part.buffer)), promise: nil)
        }
        if let read = part.file, let file = read.file { send(read, of: file, to: context) }
    }

    /// The system sends them without a copy: a worker has just checked them, so it has them at hand.
    private func send(_ read: FileBytes, of file: SharedFile, to context: ChannelHandlerContext) {
        let handle = NIOFileHandle(_deprecatedTakingOwnershipOfDescriptor: file.descriptor)
        let region = FileRegion(
            fileHandle: handle,
            readerIndex: read.position,
            endIndex: read.position + read.bytes.count
        )
        let promise = context.eventLoop.makePromise(of: Void.self)
        // Sent or not, it is the shared file that closes the descriptor, once nobody has it any longer.
        promise.futureResult.whenComplete { _ in
            withExtendedLifetime(file) { _ = try? handle.takeDescriptorOwnership() }
        }
        context.write(wrapOutboundOut(.fileRegion(region)), promise: promise)
    }

    /// Whether its client has let it wait with an answer for so long.
    func hasWaited(nanoseconds: UInt64) -> Bool {
        context?.channel.isWritable == false && front.now >= tookAt + nanoseconds
    }

    /// Who has nothing to say and waits for nothing costs a place among the connections.
    func passTime() {
        if front.now >= loginUntil, login.session == nil, front.isStranger(self) { return close() }
        if isReadHeldBack || !waiting.isEmpty || context == nil { noteOutput() }
        guard front.now >= idleUntil, replies.openCount == 0 else { return }
        // Who reads slowly is not idle; but nobody is waited for who is told no more.
        guard isCloseOrdered || front.now >= tookAt + Limits.idleNanosecondsMax else { return }
        close()
    }

    /// Closes from the server's side; requests that have not started are dropped.
    func close() {
        guard let context else { return forget() }
        waiting = RequestBacklog()
        context.close(promise: nil)
    }

    /// The socket has closed; `drain` processes the remaining requests.
    private func disconnect() {
        guard let number, context != nil else { return }
        guard hasUnprocessedRequests else { return forget() }
        context = nil
        frames = RequestFrames()
        // A long poll would hold up the requests behind it.
        for request in replies.openRequests {
            let key = CallKey(connection: number, request: request)
            guard case .fetch? = front.calls[key] else { continue }
            front.end(key)
            replies.answer(request, nil)
        }
        noteOutput()
    }

    /// Processes a closed connection's backlog under the usual backpressure, and discards the responses.
    private func drain() {
        guard number != nil else { return }
        repeat { replies.discardAnswered() } while serveWaiting()
        countUnsent()
        countGathered()
        askForTurn()
        if !hasUnprocessedRequests { forget() }
    }

    /// Whether a request has not started, or has records that may not have been proposed yet.
    private var hasUnprocessedRequests: Bool {
        guard let number else { return false }
        guard waiting.isEmpty else { return true }
        return replies.openRequests.contains { request in
            let call = front.calls[CallKey(connection: number, request: request)]
            return if case .produce? = call { true } else { false }
        }
    }

    private static func isFetch(_ request: ByteSlice) -> Bool {
        var reader = KafkaReader(request, elementsMax: Limits.elementsOfRequestMax)
        return (try? KafkaRequestHeader(decoding: &reader))?.api == .fetch
    }

    private func forget() {
        guard let number else { return }
        gatheredBytes = 0
        front.remove(number)
        self.number = nil
        context = nil
        waiting = RequestBacklog()
        replies = ReplyQueue()
        countUnsent()
    }
}
