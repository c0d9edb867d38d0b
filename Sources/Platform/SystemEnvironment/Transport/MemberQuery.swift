internal import MartletHost
public import MartletModel
public import MartletPeerWire
public import NIOCore
internal import NIOPosix
internal import NIOSSL

/// Asks a node's peer port for the cluster's ID and members, on behalf of a node that is joining.
public enum MemberQuery {
    public struct Answer: Sendable, Equatable {
        public var cluster: ClusterID
        public var roster: MemberRoster

        /// The settings from the node's `PeerTransportSettings.roster`; empty if its version sends none.
        public var inheritedSettings: String

        public init(cluster: ClusterID, roster: MemberRoster, inheritedSettings: String = "") {
            self.cluster = cluster
            self.roster = roster
            self.inheritedSettings = inheritedSettings
        }
    }

    /// The target of an answering hello whose roster is followed by a frame with the inherited settings.
    ///
    /// Versions without inheritance ignore both the target and that frame.
    static let settingsFollow = NodeID(1)

    public enum Failure: Error, Sendable, Equatable {
        /// The node runs a version without the query.
        case unsupported
        case failed(String)
    }

    /// Asks again in plain text if TLS fails and `tls` allows that.
    public static func ask(
        host: String,
        port: Int,
        tls: PeerTLS?,
        on loop: any EventLoop
    ) async -> Result<Answer, Failure> {
        let result = await attempt(host: host, port: port, tls: tls, on: loop)
        guard case .failure(.failed) = result, tls?.plaintext != nil else { return result }
        let plain = await attempt(host: host, port: port, tls: nil, on: loop)
        if case .failure(.failed) = plain { return result }
        return plain
    }

    private static func attempt(
        host: String,
        port: Int,
        tls: PeerTLS?,
        on loop: any EventLoop
    ) async -> Result<Answer, Failure> {
        let timeout = PeerTimings().hello
        let answer = loop.makePromise(of: Answer.self)
        let hostname = PeerAddress(node: NodeID(0), host: host, port: port).hostname
        let connection = ClientBootstrap(group: loop)
            .resolver(HostLookup(host: host, port: port, on: loop))
            .connectTimeout(timeout)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    if let tls {
                        try pipeline.addHandler(tls.diallingHandler(hostname: hostname))
                    }
                    try pipeline.addHandler(MemberQueryHandler(answer))
                }
            }
            .connect(host: host, port: port)
        connection.cascadeFailure(to: answer)
        connection.whenSuccess { channel in
            let deadline = loop.scheduleTask(in: timeout) {
                answer.fail(Failure.failed("timed out waiting for the member list"))
            }
            answer.futureResult.whenComplete { _ in
                deadline.cancel()
                channel.close(promise: nil)
            }
        }
        do {
            return .success(try await answer.futureResult.get())
        } catch {
            return .failure(error as? Failure ?? .failed(NetworkErrorText.sentence(of: error)))
        }
    }
}

/// Sends the query and reads a hello and its frames; the first outcome completes the promise.
private final class MemberQueryHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let answer: EventLoopPromise<MemberQuery.Answer>
    private var assembler = FrameAssembler()
    private var hello: PeerHello?
    private var roster: MemberRoster?
    private var receivedBytes = 0
    private var isConnected = false

    init(_ answer: EventLoopPromise<MemberQuery.Answer>) { self.answer = answer }

    func channelActive(context: ChannelHandlerContext) {
        isConnected = true
        let query = ByteBuffer(bytes: PeerHello.memberQuery.encoded.array)
        context.writeAndFlush(wrapOutboundOut(query), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        do {
            try receive(unwrapInboundIn(data).readableBytesView)
        } catch {
            answer.fail(error)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Until one address of a host name accepts, the others may fail.
        if isConnected { answer.fail(error) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        answer.fail(
            MemberQuery.Failure.failed("the node closed the connection; its log has the reason")
        )
    }

    private func receive(_ arrived: ByteBufferView) throws {
        var bytes = arrived
        receivedBytes += bytes.count
        guard receivedBytes <= MemberRoster.bytesMax else {
            throw MemberQuery.Failure.failed("the member list is too large")
        }
        if hello == nil { hello = try assembler.hello(from: &bytes) }
        guard let hello else { return }
        guard hello.verdict == .welcome else { throw MemberQuery.Failure.unsupported }
        if roster == nil, case .frame(let frame) = try assembler.next(from: &bytes) {
            roster = try MemberRoster(decoding: frame)
        }
        guard let roster else { return }
        var result = MemberQuery.Answer(cluster: hello.cluster, roster: roster)
        if hello.target == MemberQuery.settingsFollow {
            guard case .frame(let frame) = try assembler.next(from: &bytes) else { return }
            result.inheritedSettings = frame.text
        }
        answer.succeed(result)
    }
}
