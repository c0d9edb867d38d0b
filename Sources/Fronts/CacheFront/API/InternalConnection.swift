internal import MartletAPIKit
internal import MartletBytes
internal import MartletController
internal import MartletModel
internal import MartletNodeClient
internal import MartletNodeRuntime
internal import MartletRESPWire
internal import MartletSessions

/// Runs the admin API's commands in a session, which authorizes, limits and audits them like any other.
struct InternalConnection: Sendable {
    let runtime: NodeRuntime

    /// Returns a reply for each command, or throws the first error among them.
    func run(_ commands: [[ByteSlice]], as caller: Caller) async throws(APIError) -> [Reply] {
        try await run(commands, as: caller.identity, from: caller.host, on: caller.node)
    }

    func run(
        _ commands: [[ByteSlice]],
        as identity: Identity,
        from host: String,
        on node: LocalNode
    ) async throws(APIError) -> [Reply] {
        guard await node.metadata()?.cache.members.isEmpty == false else {
            throw APIError(
                .conflict,
                "no node holds the cache: start the nodes with --resp HOST:PORT"
            )
        }
        let input = RESPWriter.encode { for command in commands + [["quit"]] { $0.bulks(command) } }
        let (outputs, continuation) = AsyncStream.makeStream(of: [UInt8].self)
        runtime.execute(on: .home, with: CacheFront.self) { front in
            Self.send(input, to: front, as: identity, from: host, continuation)
        }
        var output: [UInt8] = []
        for await bytes in outputs { output += bytes }
        var reader = ByteReader(ByteSlice(output))
        var replies: [Reply] = []
        for _ in commands {
            guard let reply = try? Reply(from: &reader) else {
                throw APIError(.unavailable, "the cache closed the connection")
            }
            if case .error(let text) = reply { throw Self.error(text) }
            replies.append(reply)
        }
        return replies
    }

    private static func send(
        _ input: ByteSlice,
        to front: CacheFront,
        as identity: Identity,
        from host: String,
        _ outputs: AsyncStream<[UInt8]>.Continuation
    ) {
        front.noteInternalUse()
        var listener = CacheListener(isEncrypted: true, requiresPassword: false)
        listener.api = .http
        let session = CacheSession(front, listener: listener, as: identity)
        let channel = MemoryChannel(session, peer: SessionPeer(host: host, isLoopback: false))
        guard channel.isOpen else { return outputs.finish() }
        // The session holds the channel until it closes.
        channel.onActivity = { [weak channel] in
            guard let channel else { return }
            outputs.yield(channel.takeOutput())
            if !channel.isOpen {
                outputs.finish()
            } else if channel.isOutputClosed {
                channel.disconnect()
            }
        }
        channel.send(input.array)
    }

    private static func error(_ text: String) -> APIError {
        let code = text.prefix { $0 != " " }
        let message = String(text.dropFirst(code.count + 1))
        return switch code {
        case "NOPERM", "NOAUTH": APIError(.forbidden, "permission denied: \(message.lowercased())")
        case "CLUSTERDOWN": APIError(.unavailable, message)
        case "WRONGTYPE", "OOM": APIError(.conflict, message)
        default: APIError(.invalidRequest, message)
        }
    }
}
