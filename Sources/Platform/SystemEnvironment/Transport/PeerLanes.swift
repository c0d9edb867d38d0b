internal import MartletModel
internal import NIOCore
internal import Synchronization

/// Follows the answer to a hello, and invites the dialling node to open a connection for each shard.
///
/// The connection that carries the offer is lane 0.
struct LaneOffer {
    /// The number of lanes, including lane 0.
    let count: UInt8

    /// A random number that ties the other lanes to this connection.
    let token: UInt64

    func write(to buffer: inout ByteBuffer) {
        buffer.writeMultipleIntegers(count, token, endianness: .little)
    }
}

extension LaneOffer {
    init?(_ bytes: ByteBufferView) {
        var buffer = ByteBuffer(bytes)
        guard
            let fields = buffer.readMultipleIntegers(endianness: .little, as: (UInt8, UInt64).self)
        else { return nil }
        self.init(count: fields.0, token: fields.1)
    }
}

/// The first bytes of a lane; they precede TLS, whose state cannot change threads.
struct LanePreface {
    static let magic = Array("MRTS".utf8)

    let lane: UInt8
    let token: UInt64

    var encoded: ByteBuffer {
        var buffer = ByteBuffer(bytes: Self.magic)
        buffer.writeMultipleIntegers(lane, token, endianness: .little)
        return buffer
    }
}

/// The accepted lanes that belong to one lane 0, and that close with it.
final class AcceptedLanes: Sendable {
    let node: NodeID
    let offer: LaneOffer

    /// Succeeds when lane 0, which alone carries heartbeats, has passed its ``PeerScreen``.
    let admission: EventLoopPromise<Void>

    /// Nil once lane 0 has closed.
    private let channels = Mutex<[Int: any Channel]?>([:])

    init(count: Int, of node: NodeID, on loop: any EventLoop) {
        self.node = node
        offer = LaneOffer(count: UInt8(count), token: .random(in: 0...UInt64.max))
        admission = loop.makePromise()
    }

    /// Makes the channel the lane's only connection.
    func assign(_ channel: any Channel, to lane: Int) {
        let obsolete = channels.withLock {
            $0 == nil ? channel : $0?.updateValue(channel, forKey: lane)
        }
        obsolete?.close(promise: nil)
    }

    func close() {
        admission.fail(ChannelError.ioOnClosedChannel)
        let open: [Int: any Channel] = channels.withLock { $0.take() ?? [:] }
        for channel in open.values { channel.close(promise: nil) }
    }
}

/// Moves an accepted connection that begins with a ``LanePreface`` to its lane's event loop.
///
/// It is first in the pipeline, and leaves it if the connection begins with anything else.
final class LaneDetector: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    /// More than a TLS ClientHello, which is all that can arrive before an answer.
    private static let heldBytesMax = 16 << 10

    private let office: InboundConnectionState
    private let receiver: PeerReceiver
    private var held = ByteBuffer()
    private var hasPreface = false

    init(_ office: InboundConnectionState, before receiver: PeerReceiver) {
        self.office = office
        self.receiver = receiver
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        held.writeImmutableBuffer(unwrapInboundIn(data))
        guard !hasPreface else {
            if held.readableBytes > Self.heldBytesMax { close(context) }
            return
        }
        guard zip(held.readableBytesView, LanePreface.magic).allSatisfy(==) else {
            context.fireChannelRead(wrapInboundOut(held))
            return context.leavePipeline()
        }
        guard
            let (_, lane, token) = held.readMultipleIntegers(
                endianness: .little,
                as: (UInt32, UInt8, UInt64).self
            )
        else { return }
        hasPreface = true
        guard let lanes = office.lanes(for: token), (1..<lanes.offer.count).contains(lane) else {
            return close(context)
        }
        lanes.admission.futureResult.assumeIsolated().whenComplete { [self] result in
            guard context.channel.isActive else { return }
            if case .success = result { move(context.channel, to: Int(lane), of: lanes) }
            close(context)
        }
    }

    private func move(_ channel: any Channel, to lane: Int, of lanes: AcceptedLanes) {
        _ = channel.move(to: office.loops[lane], receiveBuffer: TransportLimits.receiveBuffer) {
            [office, held] in
            try $0.pipeline.syncOperations.addHandler(FirstBytes(received: held))
            try office.accept($0, as: (lane, lanes))
        }
    }

    private func close(_ context: ChannelHandlerContext) {
        receiver.ignoreClosing()
        context.close(promise: nil)
    }
}

/// Puts bytes at the start of a connection's output or input, and then leaves the pipeline.
final class FirstBytes: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    private var output: ByteBuffer?
    private var input: ByteBuffer?

    init(sent output: ByteBuffer) { self.output = output }

    init(received input: ByteBuffer) { self.input = input }

    func channelActive(context: ChannelHandlerContext) {
        if let output { context.write(NIOAny(output), promise: nil) }
        context.fireChannelActive()
        if let input, input.readableBytes > 0 {
            context.fireChannelRead(NIOAny(input))
            context.fireChannelReadComplete()
        }
        context.leavePipeline()
    }
}

extension ChannelHandlerContext {
    func leavePipeline() {
        if channel.isActive { pipeline.syncOperations.removeHandler(context: self, promise: nil) }
    }
}
