import FoundationEssentials
import Glibc
import MartletHost
import MartletRemote
import NIOCore
import NIOPosix
import NIOSSL

/// Serves unary gRPC calls on a Unix socket, until the host asks for a shutdown or exits.
struct PluginServer: Sendable {
    private static let shutdownPath = "/plugin.GRPCController/Shutdown"
    private static let callsMax = 100

    /// A request contains one resource's configuration and state.
    private static let requestBytesMax = 16 << 20

    let handshake: Handshake
    let respond: UnaryCall.Responder

    func run() async throws {
        // Only the user can enter the directory, which protects the socket if TLS is off.
        let prefix = "\(handshake.temporaryDirectory)/martlet-"
        let directory = try FileSystem.createPrivateDirectory(prefix: prefix)
        defer { FileSystem.discardTree(directory) }
        let host = getppid()
        let listener = try await listen(at: directory + "/socket")
        print(handshake.line(socket: directory + "/socket"))
        fflush(nil)
        let (shutdowns, shutdown) = AsyncStream.makeStream(of: Void.self)
        await withTaskGroup(of: Void.self) { group in
            group.addTask { try? await accept(from: listener, shutdown) }
            group.addTask { for await _ in shutdowns { return } }
            group.addTask {
                // A host that was killed sends no shutdown.
                while getppid() == host {
                    guard (try? await Task.sleep(for: .seconds(1))) != nil else { return }
                }
            }
            await group.next()
            group.cancelAll()
        }
    }

    private func listen(at path: String) async throws -> NIOAsyncChannel<GRPCConnection, Never> {
        try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .bind(unixDomainSocketPath: path) { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    if let tls = handshake.tls {
                        try pipeline.addHandler(NIOSSLServerHandler(context: tls))
                    }
                    return try GRPCConnection(
                        on: channel,
                        callsMax: Self.callsMax,
                        messageBytesMax: Self.requestBytesMax
                    )
                }
            }
    }

    private func accept(
        from listener: NIOAsyncChannel<GRPCConnection, Never>,
        _ shutdown: AsyncStream<Void>.Continuation
    ) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            try await listener.executeThenClose { connections in
                for try await connection in connections {
                    group.addTask { await serve(connection, shutdown) }
                }
            }
        }
    }

    private func serve(
        _ connection: GRPCConnection,
        _ shutdown: AsyncStream<Void>.Continuation
    ) async {
        await connection.serve { request, response in
            try await UnaryCall.serve(request, response, respond)
        } afterCall: { path in
            if path == Self.shutdownPath { shutdown.yield() }
        }
    }
}
