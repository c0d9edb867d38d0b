public import MartletEnvironment
internal import MartletModel
internal import MartletSystemEnvironment
public import NIOCore

/// Runs a `ProtocolSession` on a NIO channel; it is the last handler of the pipeline.
///
/// The session opens when the handler is added, whether or not the channel is active yet.
public final class SessionHandler: ChannelDuplexHandler {
    public typealias InboundIn = ByteBuffer
    public typealias OutboundIn = ByteBuffer
    public typealias OutboundOut = IOData

    /// Both are nil once the channel has closed.
    private var session: (any ProtocolSession)?
    private var context: ChannelHandlerContext?
    private let readCertificateName: () -> String?
    private var isReadPaused = false
    private var isInputClosed = false

    public private(set) var peer: SessionPeer?

    /// `certificateName` returns the user name in the client's certificate, if the listener uses it.
    ///
    /// `peer` is the client's address for a channel that has no IP address of its own.
    public init(
        _ session: any ProtocolSession,
        peer: SessionPeer? = nil,
        certificateName: @escaping () -> String? = { nil }
    ) {
        self.peer = peer
        self.session = session
        readCertificateName = certificateName
    }

    public func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        if let address = context.remoteAddress, let host = address.ipAddress {
            peer = SessionPeer(host: host, isLoopback: address.isLoopback)
            peer?.tracked = ConnectionTracker.connection(of: context.channel)
        }
        if session?.allowsHalfClosure == true { RemoteHalfClosure.allow(on: context.channel) }
        session?.channelOpened(self)
    }

    public func handlerRemoved(context: ChannelHandlerContext) { endSession() }

    public func channelInactive(context: ChannelHandlerContext) {
        endSession()
        context.fireChannelInactive()
    }

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let session else { return }
        unwrapInboundIn(data).withUnsafeReadableBytes { session.receive($0) }
    }

    public func channelReadComplete(context: ChannelHandlerContext) {
        session?.readCompleted()
        context.fireChannelReadComplete()
    }

    public func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { session?.channelBecameWritable() }
        context.fireChannelWritabilityChanged()
    }

    public func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed = event, !isInputClosed {
            isInputClosed = true
            if session?.allowsHalfClosure == true { session?.inputClosed() } else { close() }
        }
        context.fireUserInboundEventTriggered(event)
    }

    public func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if session?.allowsHalfClosure == true, RemoteHalfClosure.isEndOfInput(error) { return }
        // After a reset NIO ends the read without this event, and TLS would keep what it has decrypted.
        if error is IOError { context.pipeline.syncOperations.fireChannelReadComplete() }
        context.close(promise: nil)
    }

    public func read(context: ChannelHandlerContext) {
        isReadPaused = session?.acceptsInput == false
        if !isReadPaused { context.read() }
    }

    private func endSession() {
        guard let session else { return }
        self.session = nil
        context = nil
        session.channelClosed()
    }
}

extension SessionHandler: SessionChannel {
    public var certificateName: String? { context == nil ? nil : readCertificateName() }

    public var isWritable: Bool { context?.channel.isWritable ?? false }

    public func write(capacity: Int, fill: (UnsafeMutableRawBufferPointer) -> Int) {
        var buffer = ByteBufferAllocator().buffer(capacity: capacity)
        let count = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: capacity) {
            fill(.init(rebasing: $0[..<capacity]))
        }
        if count > 0 { context?.write(wrapOutboundOut(.byteBuffer(buffer)), promise: nil) }
    }

    public func write(_ region: FileBytes) {
        guard let file = region.file else { return write(region.bytes) }
        guard let context else { return }
        let handle = NIOFileHandle(_deprecatedTakingOwnershipOfDescriptor: file.descriptor)
        let range = FileRegion(
            fileHandle: handle,
            readerIndex: region.position,
            endIndex: region.position + region.bytes.count
        )
        let promise = context.eventLoop.makePromise(of: Void.self)
        // The shared file owns the descriptor, whether or not the region was sent.
        promise.futureResult.whenComplete { _ in
            withExtendedLifetime(file) { _ = try? handle.takeDescriptorOwnership() }
        }
        context.write(wrapOutboundOut(.fileRegion(range)), promise: promise)
    }

    public func flush() { context?.flush() }

    public func setCorked(_ isCorked: Bool) { context?.cork(isCorked) }

    public func resumeReading() {
        guard isReadPaused, session?.acceptsInput == true else { return }
        isReadPaused = false
        context?.read()
    }

    public func closeOutput() { context?.writeLast(wrapOutboundOut(.byteBuffer(ByteBuffer()))) }

    public func closeWhenFlushed() {
        if let context { RemoteHalfClosure.closeWhenFlushed(context.channel) }
    }

    public func close() { context?.close(promise: nil) }
}
