import FoundationEssentials
import Glibc
import MartletBytes
import NIOCore
import NIOHTTP2
import NIOPosix
import NIOSSL

/// Serves unary gRPC calls on a Unix socket, until the host asks for a shutdown or exits.
struct PluginServer: Sendable {
    private typealias Streams = NIOHTTP2Handler.AsyncStreamMultiplexer<UnaryCall.Stream>

    private static let shutdownPath = "/plugin.GRPCController/Shutdown"

    let handshake: Handshake
    let respond: UnaryCall.Responder

    func run() async throws {
        // Only the user can enter the directory, which protects the socket if TLS is off.
        let suffix = String(UInt64.random(in: 0...UInt64.max), radix: 16)
        let directory = "\(handshake.temporaryDirectory)/martlet-\(suffix)"
        guard mkdir(directory, 0o700) == 0 else {
            throw IOError(errnoCode: errno, reason: "cannot create \(directory)")
        }
        defer { try? FileManager.default.removeItem(atPath: directory) }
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

    private func listen(at path: String) async throws -> NIOAsyncChannel<Streams, Never> {
        try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .bind(unixDomainSocketPath: path) { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    if let tls = handshake.tls {
                        try pipeline.addHandler(NIOSSLServerHandler(context: tls))
                    }
                    let streams = try pipeline.configureAsyncHTTP2Pipeline(mode: .server) {
                        stream in
                        stream.eventLoop.makeCompletedFuture {
                            try UnaryCall.Stream(wrappingChannelSynchronously: stream)
                        }
                    }
                    try pipeline.addHandler(NIOCloseOnErrorHandler())
                    return streams
                }
            }
    }

    private func accept(
        from listener: NIOAsyncChannel<Streams, Never>,
        _ shutdown: AsyncStream<Void>.Continuation
    ) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            try await listener.executeThenClose { connections in
                for try await streams in connections {
                    group.addTask { try? await serve(streams, shutdown) }
                }
            }
        }
    }

    private func serve(_ streams: Streams, _ shutdown: AsyncStream<Void>.Continuation) async throws
    {
        try await withThrowingDiscardingTaskGroup { group in
            for try await stream in streams.inbound {
                group.addTask {
                    let path = try? await UnaryCall.serve(stream, respond)
                    if path == Self.shutdownPath { shutdown.yield() }
                }
            }
        }
    }
}
