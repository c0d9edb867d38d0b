internal import MartletSessions
internal import NIOCore
internal import Synchronization

/// A client's NIO channel to a session on a shard of the same process, without a socket.
///
/// One chunk of output is in transit at a time, so a busy client makes the session unwritable. Input has no
/// backpressure, because the clients bound their requests themselves.
final class InMemoryChannel: Channel, ChannelCore {
    private static let chunkBytes = 256 << 10

    private struct State {
        /// It retains the channel until its handlers are removed.
        var pipeline: ChannelPipeline?
        var isActive = false
        var isClosed = false
        var isSessionOpen = false
        var isPumping = false
        var needsPump = false
        var unflushed: [UInt8] = []
    }

    let eventLoop: any EventLoop
    private let shardLoop: any EventLoop
    private let session: NIOLoopBoundBox<MemoryChannel?>
    private let closed: EventLoopPromise<Void>
    private let state = Mutex(State())

    init(on loop: any EventLoop, shardLoop: any EventLoop) {
        eventLoop = loop
        self.shardLoop = shardLoop
        session = .makeEmptyBox(eventLoop: shardLoop)
        closed = loop.makePromise()
        let pipeline = ChannelPipeline(channel: self)
        state.withLock { $0.pipeline = pipeline }
    }

    /// On the shard's loop, opens the session; its output waits for ``activate()``.
    func serve(_ served: any ProtocolSession, to peer: SessionPeer) {
        let isOpen = state.withLock { state in
            state.isSessionOpen = !state.isClosed
            return state.isSessionOpen
        }
        let channel = MemoryChannel(served, peer: peer)
        guard isOpen else { return channel.close() }
        channel.highWaterBytes = Self.chunkBytes
        channel.onActivity = { [self] in schedulePump() }
        session.value = channel
    }

    /// On the client's loop, starts the handlers.
    func activate() throws {
        try state.withLock { state in
            guard !state.isClosed else { throw ChannelError.ioOnClosedChannel }
            state.isActive = true
        }
        pipeline.fireChannelActive()
        schedulePump()
    }

    private func schedulePump(afterChunk: Bool = false) {
        let starts = state.withLock { state in
            if afterChunk { state.isPumping = false } else { state.needsPump = true }
            guard state.isActive, state.needsPump, !state.isPumping else { return false }
            (state.isPumping, state.needsPump) = (true, false)
            return true
        }
        if starts { withSession { [self] in pump($0) } }
    }

    private func pump(_ channel: MemoryChannel) {
        channel.poll()
        let bytes = channel.takeOutput(upTo: Self.chunkBytes)
        let isEnd = (!channel.isOpen || channel.isOutputClosed) && channel.outputByteCount == 0
        if isEnd { endSession(channel) } else if channel.outputByteCount > 0 { schedulePump() }
        eventLoop.execute { [self] in
            if isActive, !bytes.isEmpty {
                pipeline.fireChannelRead(ByteBuffer(bytes: bytes))
                pipeline.fireChannelReadComplete()
            }
            if isEnd {
                close0(error: ChannelError.eof, mode: .all, promise: nil)
            } else {
                // As on a socket, a handler holds this back while its reader is behind.
                pipeline.read()
            }
        }
    }

    /// Does nothing once the session has ended, when the shard's loop may have stopped.
    private func withSession(_ body: @escaping @Sendable (MemoryChannel) -> Void) {
        guard state.withLock({ $0.isSessionOpen }) else { return }
        shardLoop.execute { [session] in if let channel = session.value { body(channel) } }
    }

    private func endSession(_ channel: MemoryChannel) {
        state.withLock { $0.isSessionOpen = false }
        session.value = nil
        channel.onActivity = {}
        channel.disconnect()
    }

    func read0() { schedulePump(afterChunk: true) }

    func write0(_ data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard isActive else { return promise?.fail(ChannelError.ioOnClosedChannel) ?? () }
        let buffer = unwrapData(data, as: ByteBuffer.self)
        state.withLock { $0.unflushed += buffer.readableBytesView }
        promise?.succeed()
    }

    func flush0() {
        let bytes = state.withLock { exchange(&$0.unflushed, with: []) }
        if !bytes.isEmpty { withSession { $0.send(bytes) } }
    }

    func close0(error: any Error, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        let (wasClosed, wasActive) = state.withLock {
            (exchange(&$0.isClosed, with: true), exchange(&$0.isActive, with: false))
        }
        promise?.succeed()
        guard !wasClosed else { return }
        withSession { [self] in endSession($0) }
        if wasActive { pipeline.fireChannelInactive() }
        eventLoop.execute { [self] in
            removeHandlers(pipeline: pipeline)
            closed.succeed()
        }
    }

    var pipeline: ChannelPipeline {
        guard let pipeline = state.withLock({ $0.pipeline }) else {
            preconditionFailure("the channel is not initialized")
        }
        return pipeline
    }

    var isActive: Bool { state.withLock { $0.isActive } }
    var isClosed: Bool { state.withLock { $0.isClosed } }
    var isWritable: Bool { true }
    var closeFuture: EventLoopFuture<Void> { closed.futureResult }
    var allocator: ByteBufferAllocator { ByteBufferAllocator() }

    // swift-format-ignore: NoLeadingUnderscores
    var _channelCore: any ChannelCore { self }
}

// The parts of a channel that only a socket has.
extension InMemoryChannel {
    private var unsupported: ChannelError { .operationUnsupported }

    var parent: (any Channel)? { nil }
    var localAddress: SocketAddress? { nil }
    var remoteAddress: SocketAddress? { nil }

    func setOption<Option: ChannelOption>(
        _ option: Option,
        value: Option.Value
    ) -> EventLoopFuture<Void> { eventLoop.makeFailedFuture(unsupported) }

    func getOption<Option: ChannelOption>(_ option: Option) -> EventLoopFuture<Option.Value> {
        eventLoop.makeFailedFuture(unsupported)
    }

    func localAddress0() throws -> SocketAddress { throw unsupported }
    func remoteAddress0() throws -> SocketAddress { throw unsupported }
    func register0(promise: EventLoopPromise<Void>?) { promise?.succeed() }
    func bind0(to: SocketAddress, promise: EventLoopPromise<Void>?) { promise?.fail(unsupported) }
    func connect0(to: SocketAddress, promise: EventLoopPromise<Void>?) {
        promise?.fail(unsupported)
    }
    func triggerUserOutboundEvent0(_ event: Any, promise: EventLoopPromise<Void>?) {
        promise?.fail(unsupported)
    }
    func channelRead0(_ data: NIOAny) {}
    func errorCaught0(error: any Error) {}
}
