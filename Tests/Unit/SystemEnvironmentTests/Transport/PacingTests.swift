import Glibc
import MartletSystemEnvironment
import NIOCore
import NIOPosix
import Testing

@Suite(.timeLimit(.minutes(1))) struct PacingTests {
    @Test(arguments: ["127.0.0.1", "0.0.0.0"])
    func onlyAListenerOnLoopbackLeavesTheSystemsChoice(host: String) async throws {
        let loops = MultiThreadedEventLoopGroup.singleton
        let accepted = loops.any().makePromise(of: (any Channel).self)
        let server = try await ServerBootstrap(group: loops)
            .childChannelInitializer { channel in
                accepted.succeed(channel)
                return channel.eventLoop.makeSucceededVoidFuture()
            }
            .bind(host: host, port: 0).get()
        defer { server.close(promise: nil) }
        let chosen = try await congestionControl(of: server)
        server.stopPacing(ifLoopback: server.localAddress)
        // The listener's loop has set the option when it answers this.
        _ = try await congestionControl(of: server)
        let client = try await ClientBootstrap(group: loops)
            .connect(host: "127.0.0.1", port: try #require(server.localAddress?.port)).get()
        defer { client.close(promise: nil) }
        let used = try await congestionControl(of: accepted.futureResult.get())
        #expect(used == (host == "127.0.0.1" ? "reno" : chosen))
    }

    /// The first eight letters of its name.
    private func congestionControl(of channel: any Channel) async throws -> String {
        let socket = try #require(channel as? any SocketOptionProvider)
        let name: UInt64 = try await socket.unsafeGetSocketOption(
            level: .tcp,
            name: NIOBSDSocket.Option(rawValue: TCP_CONGESTION)
        ).get()
        return withUnsafeBytes(of: name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
    }
}
