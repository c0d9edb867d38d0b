public import MartletClientCore
internal import MartletFormats
internal import MartletModel
internal import NIOCore

/// A command's name and arguments.
typealias RedisCommand = [ByteSlice]

/// The addresses and the login of a Redis port.
public struct RedisPort: Sendable {
    /// `source` or `target`.
    let role: String
    let endpoints: @Sendable () async -> [Endpoint]
    let access: @Sendable () -> ClientAccess

    /// The TLS settings without a client certificate; nil if `access` has no credentials either.
    public var anonymousAccess: ClientAccess?

    public init(
        _ role: String,
        endpoints: @escaping @Sendable () async -> [Endpoint],
        access: @escaping @Sendable () -> ClientAccess
    ) {
        (self.role, self.endpoints, self.access) = (role, endpoints, access)
    }
}

/// A failed request to a Redis port.
public struct RedisError: Error, CustomStringConvertible {
    public enum Reason: Sendable {
        case unreachable([ConnectionFailure])

        /// The connection ended, or was silent for too long.
        case interrupted
        case loginFailed

        /// The text of an error reply.
        case rejected(String)
    }

    /// `source` or `target`.
    public let role: String
    public let reason: Reason

    /// The request, without any value.
    public var request: String = ""

    /// Whether waiting may help.
    var isOutage: Bool {
        switch reason {
        case .unreachable, .interrupted: true
        case .loginFailed: false
        case .rejected(let text):
            [.clusterDown, .loading, .noMasterLink, .busy, .tryAgain]
                .contains(RedisErrorCode(of: text))
        }
    }

    public var description: String {
        switch reason {
        case .unreachable(let failures): failures.map(\.description).joined(separator: "; ")
        case .interrupted: "the connection to the \(role) was lost"
        case .loginFailed: "the \(role) rejected the login"
        case .rejected(let text): "the \(role) rejected \(request): \(text)"
        }
    }
}

/// A connection to a Redis port, which one task reads; it closes when it is released.
final class RedisConnection {
    /// A primary is silent for up to ten seconds, and waits this long for a silent replica.
    private static let silenceSecondsMin: Int64 = 60

    let channel: any Channel
    private let role: String
    private let inbox: NIOLoopBound<Inbox>
    private let silenceMax: TimeAmount
    private var unread: ByteSlice = .empty

    /// Connects to the first endpoint that answers, and logs in.
    init(_ port: RedisPort) async throws {
        let access: ClientAccess = port.access()
        (channel, inbox) = try await Self.open(port, access)
        role = port.role
        silenceMax = .seconds(max(access.timeoutSeconds, Self.silenceSecondsMin))
        if case .error(let text) = try await reply(), RedisErrorCode(of: text) == .connectionDenied
        {
            throw RedisError(role: role, reason: .rejected(text), request: "the connection")
        }
        guard
            let login = access.user.map({ [$0.name, $0.password] })
                ?? access.token.map({ [$0.text] })
        else { return }
        send([["AUTH"] + login.map { ByteSlice($0) }])
        guard case .error(let text) = try await reply() else { return }
        if RedisErrorCode(of: text) == .tooManyClients {
            throw RedisError(role: role, reason: .rejected(text), request: "the connection")
        }
        // Some servers quote the arguments of a command that they reject.
        let isOutage: Bool = RedisError(role: role, reason: .rejected(text)).isOutage
        throw RedisError(role: role, reason: isOutage ? .interrupted : .loginFailed)
    }

    deinit { channel.close(promise: nil) }

    func send(_ commands: [RedisCommand]) { channel.send(commands) }

    /// Sends the commands at once, and throws the first error among their replies.
    @discardableResult func call(_ commands: [RedisCommand]) async throws -> [Reply] {
        try checked(await replies(to: commands), to: commands)
    }

    func replies(to commands: [RedisCommand]) async throws -> [Reply] {
        send(commands)
        var replies: [Reply] = []
        for _ in commands { replies.append(try await reply()) }
        return replies
    }

    func checked(_ replies: [Reply], to commands: [RedisCommand]) throws -> [Reply] {
        for (reply, command) in zip(replies, commands) {
            guard case .error(let text) = reply else { continue }
            let key: String =
                command.count > 1 && command[0] != "EVAL" ? " \(command[1].excerpt)" : ""
            throw RedisError(role: role, reason: .rejected(text), request: "\(command[0])\(key)")
        }
        return replies
    }

    /// The next line that is not empty; a primary sends empty ones while it prepares a snapshot.
    func line() async throws -> String {
        var line: [UInt8] = []
        while line.last != 10, line.count < 1_024 {
            let byte: UInt8 = try await bytes(atMost: 1)[0]
            if byte != 10 || !line.isEmpty { line.append(byte) }
        }
        return String(decoding: line.dropLast(2), as: UTF8.self)
    }

    /// Waits for at least one byte.
    func bytes(atMost count: Int = .max) async throws -> ByteSlice {
        if unread.isEmpty { try await receive() }
        let end: Int = min(count, unread.count)
        defer { unread = unread[end..<unread.count] }
        return unread[0..<end]
    }

    private func reply() async throws -> Reply {
        while true {
            var reader = ByteReader(unread)
            do throws(DecodeError) {
                let reply = try Reply(from: &reader)
                unread = unread[reader.position..<unread.count]
                return reply
            } catch {
                guard error == .truncated, unread.count < MirrorLimits.redisReplyBytesMax else {
                    throw MirrorError.blocked("a reply of the \(role) is \(error)")
                }
            }
            try await receive()
        }
    }

    private func receive() async throws {
        let (inbox, channel) = (inbox, channel)
        let timer = channel.eventLoop.scheduleTask(in: silenceMax) { channel.close(promise: nil) }
        defer { timer.cancel() }
        let received: [UInt8] = await withTaskCancellationHandler {
            await withCheckedContinuation { waiter in
                channel.eventLoop.execute { inbox.value.take(waiter, from: channel) }
            }
        } onCancel: {
            channel.close(promise: nil)
        }
        guard !received.isEmpty else { throw RedisError(role: role, reason: .interrupted) }
        unread = ByteSlice(unread.isEmpty ? received : unread.array + received)
    }

    private static func open(
        _ port: RedisPort,
        _ access: ClientAccess
    ) async throws -> (any Channel, NIOLoopBound<Inbox>) {
        var failures: [ConnectionFailure] = []
        for endpoint in await port.endpoints() {
            do throws(ConnectionFailure) {
                return try await endpoint.open(
                    timeoutSeconds: access.timeoutSeconds,
                    tls: access.tls,
                    handshake: .redis
                ) { Inbox() }
            } catch {
                failures.append(error)
            }
        }
        throw RedisError(role: port.role, reason: .unreachable(failures))
    }
}

extension Channel {
    func send(_ commands: [RedisCommand]) {
        var writer = RESPWriter()
        for command in commands { writer.bulks(command) }
        writeAndFlush(ByteBuffer(bytes: writer.bytes), promise: nil)
    }
}

extension ByteSlice {
    /// The beginning, quoted for a message.
    var excerpt: String { "'\(self[0..<min(count, 80)].text)'" }
}

/// Holds what has arrived, and stops reading while that is much.
private final class Inbox: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer

    private var bytes: [UInt8] = []
    private var waiter: CheckedContinuation<[UInt8], Never>?
    private var isClosed = false

    /// The waiter gets no bytes once the connection has ended.
    func take(_ waiter: CheckedContinuation<[UInt8], Never>, from channel: any Channel) {
        self.waiter = waiter
        deliver()
        channel.read()
    }

    func read(context: ChannelHandlerContext) {
        if bytes.count < MirrorLimits.redisBatchBytes { context.read() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        bytes += unwrapInboundIn(data).readableBytesView
        deliver()
    }

    func channelInactive(context: ChannelHandlerContext) {
        isClosed = true
        deliver()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    private func deliver() {
        guard !bytes.isEmpty || isClosed, let waiter = waiter.take() else { return }
        waiter.resume(returning: bytes)
        bytes = []
    }
}
