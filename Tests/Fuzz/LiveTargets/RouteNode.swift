import MartletClientCore
import MartletModel
import NIOCore
import NIOPosix

@testable import MartletTesting

/// A node in this process that requires authentication, on loopback and in a temporary folder.
struct RouteNode: Sendable {
    let cluster: TestCluster
    private let issuer: TestIssuer
    private let cachePort: PortReservation
    /// Unlike passwords, tokens cannot be changed or throttled by an earlier input.
    private let tokens: [String: String]

    init(waitsForCache: Bool) async throws {
        issuer = try TestIssuer()
        cachePort = try PortReservation()
        tokens = try ["root": issuer.token(of: "root"), "app": issuer.token(of: "app")]
        cluster = try await TestCluster.start(settings: [
            "oidc-issuer": TestIssuer.name, "oidc-audience": TestIssuer.audience,
            "oidc-jwks": issuer.keySetFile, "resp": "\(cachePort.endpoint)",
        ])
        let root = ClientAccess.User(name: "root", password: "root-password")
        try await EtcdClient.withConnection(to: [cluster.nodes[0].etcd], ClientAccess()) {
            try await $0.setUser(root.name, password: ByteSlice(root.password), isNew: true)
            _ = try await $0.setAuthenticationRequired(true, admins: [root.name], login: root)
        }
        guard waitsForCache else { return }
        try await TestCluster.waitUntil("the cache to serve") {
            try await serves("root GET /api/v1/cache/keys")
        }
    }

    private func serves(_ line: String) async throws -> Bool {
        guard let request = RouteRequest(Array(line.utf8)[...]) else { return false }
        return try await send(request, timeout: .seconds(60))?.hasPrefix("HTTP/1.1 200") == true
    }

    /// Returns the start of the response, which is empty if the node hung up, or nil on a timeout.
    func send(_ request: RouteRequest, timeout: TimeAmount) async throws -> String? {
        let endpoint = request.isForGateway ? cluster.nodes[0].etcd : cluster.nodes[0].http
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(to: SocketAddress(ipAddress: endpoint.host, port: endpoint.port)).get()
        defer { channel.close(promise: nil) }
        let response = channel.eventLoop.makePromise(of: String?.self)
        let timer = channel.eventLoop.scheduleTask(in: timeout) { response.succeed(nil) }
        defer { timer.cancel() }
        channel.closeFuture.whenComplete { _ in response.succeed("") }
        try await channel.pipeline.addHandler(FirstRead(response)).get()
        let bytes = ByteBuffer(bytes: request.encoded(token: tokens[request.user]))
        channel.writeAndFlush(bytes, promise: nil)
        return try await response.futureResult.get()
    }
}

private final class FirstRead: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer

    private let promise: EventLoopPromise<String?>

    init(_ promise: EventLoopPromise<String?>) { self.promise = promise }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        promise.succeed(String(buffer: unwrapInboundIn(data)))
    }
}
