import Glibc
import NIOCore
import NIOPosix
import Testing
import Transport

@Suite(.timeLimit(.minutes(1))) struct PacingTests {
    /// Another address of loopback stands for another machine.
    @Test(arguments: ["127.0.0.1", "127.0.0.2"])
    func onlyWhoSendsToItsOwnAddressLeavesTheSystemsChoice(source: String) async throws {
        let loops = MultiThreadedEventLoopGroup.singleton
        let server = try await ServerBootstrap(group: loops).bind(host: "127.0.0.1", port: 0).get()
        defer { server.close(promise: nil) }
        let channel = try await ClientBootstrap(group: loops)
            .bind(to: SocketAddress(ipAddress: source, port: 0))
            .connect(to: try #require(server.localAddress)).get()
        defer { channel.close(promise: nil) }
        let before = try await congestionControl(of: channel)
        channel.stopPacingIfLocal()
        #expect(
            try await congestionControl(of: channel) == (source == "127.0.0.1" ? "reno" : before)
        )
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
