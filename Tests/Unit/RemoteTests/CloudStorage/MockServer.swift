import Foundation
import MartletHost
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import Testing

@testable import MartletRemote

func bucket(
    _ name: String,
    prefix: String = "",
    at endpoint: String? = nil,
    addressing: ObjectStoreSettings.Addressing = .auto
) throws -> ObjectStoreSettings.Bucket {
    var bucket = ObjectStoreSettings.Bucket(name: name, prefix: prefix)
    bucket.endpoint = try endpoint.map { try .init($0, label: "the endpoint") }
    bucket.addressing = addressing
    return bucket
}

func failure(_ body: () async throws -> Void) async -> ObjectStoreError? {
    do {
        try await body()
        return nil
    } catch {
        return error as? ObjectStoreError
    }
}

/// An HTTP server on loopback that sends scripted responses in order, and repeats the last one.
final class MockServer: Sendable {
    struct Reply {
        var status = 200
        var headers: [String: String] = [:]
        var body = ""

        /// Announces one more byte than it sends, and leaves the connection open.
        var stalls = false

        static func error(_ status: Int, _ code: String, _ message: String = "") -> Reply {
            Reply(
                status: status,
                body: "<Error><Code>\(code)</Code><Message>\(message)</Message></Error>"
            )
        }
    }

    private struct State {
        var replies: [Reply]
        var requests: [(head: HTTPRequestHead, body: String)] = []
        var channel: (any Channel)?
    }

    private let state: Mutex<State>
    let arrivals = AsyncStream.makeStream(of: Void.self)

    init(_ replies: Reply...) async throws {
        state = Mutex(State(replies: replies))
        let channel = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .childChannelInitializer { [weak self] channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandlers(
                        NIOHTTPServerRequestAggregator(maxContentLength: 16 << 20),
                        Handler(self)
                    )
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        state.withLock { $0.channel = channel }
    }

    deinit { state.withLock { $0.channel?.close(promise: nil) } }

    var url: String { "http://127.0.0.1:\(state.withLock { $0.channel?.localAddress?.port } ?? 0)" }
    var requests: [(head: HTTPRequestHead, body: String)] { state.withLock { $0.requests } }

    static let variables = [
        "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "hunter2", "AWS_SESSION_TOKEN": "t0ken",
    ]

    /// A store on this server that retries without noticeable pauses.
    func store(
        environment: [String: String] = variables,
        policy: RetryPolicy = RetryPolicy(firstBackoff: .microseconds(10)),
        now: @escaping @Sendable () -> Date = { .now }
    ) throws -> BucketStore {
        let settings = try bucket("bucket", prefix: "p", at: url)
        return try BucketStore(
            settings,
            environment: environment,
            authorities: nil,
            policy: policy,
            now: now
        )
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = NIOHTTPServerRequestFull
        typealias OutboundOut = HTTPServerResponsePart

        private weak var server: MockServer?

        init(_ server: MockServer?) { self.server = server }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard let server else { return }
            let request = unwrapInboundIn(data)
            let reply = server.state.withLock { state in
                state.requests.append((request.head, request.body.map { String(buffer: $0) } ?? ""))
                return state.replies.count > 1 ? state.replies.removeFirst() : state.replies[0]
            }
            var headers = HTTPHeaders(reply.headers.map { ($0, $1) })
            headers.add(
                name: "content-length",
                value: "\(reply.body.utf8.count + (reply.stalls ? 1 : 0))"
            )
            let status = HTTPResponseStatus(statusCode: reply.status)
            let head = HTTPResponseHead(version: .http1_1, status: status, headers: headers)
            context.write(wrapOutboundOut(.head(head)), promise: nil)
            let body = ByteBuffer(string: reply.body)
            context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil)
            if !reply.stalls { context.write(wrapOutboundOut(.end(nil)), promise: nil) }
            context.flush()
            server.arrivals.continuation.yield()
        }
    }
}
