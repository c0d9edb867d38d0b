internal import AsyncHTTPClient
internal import MartletRemote
internal import Synchronization

/// Assigns requests to connections so that none waits for an HTTP/2 stream.
struct StreamLedger<Connection: Sendable> {
    /// Half of what kube-apiserver allows by default, and of what RFC 9113 recommends as a minimum.
    static var streamsMax: Int { 50 }

    struct Slot: Sendable {
        let connection: Connection
        fileprivate let number: Int
        fileprivate var isAnswered = false
    }

    private struct Entry {
        let connection: Connection
        var capacity = streamsMax
        var streamCount = 0

        /// The streams whose response has begun.
        var answeredCount = 0
    }

    private var entries: [Int: Entry] = [:]
    private var lastNumber = 0

    var connections: [Connection] { entries.values.map(\.connection) }

    /// Takes a stream of the oldest connection that has room, or else of a new one.
    mutating func open(connect: () throws -> Connection) rethrows -> Slot {
        let oldest = entries.filter { $0.value.streamCount < $0.value.capacity }
            .min { $0.key < $1.key }
        var entry = try oldest?.value ?? Entry(connection: connect())
        if oldest == nil { lastNumber += 1 }
        let number = oldest?.key ?? lastNumber
        entry.streamCount += 1
        entries[number] = entry
        return Slot(connection: entry.connection, number: number)
    }

    mutating func noteAnswer(to slot: inout Slot) {
        slot.isAnswered = true
        entries[slot.number]?.answeredCount += 1
    }

    /// After a failure, a connection takes no more streams than it is serving, and is dropped once it is idle.
    ///
    /// The server may allow no more, or may have vanished without closing the connection.
    mutating func close(_ slot: Slot, hasFailed: Bool) {
        guard var entry = entries[slot.number] else { return }
        entry.streamCount -= 1
        if slot.isAnswered { entry.answeredCount -= 1 }
        if hasFailed { entry.capacity = min(entry.capacity, entry.answeredCount) }
        let isSpent = entry.streamCount == 0 && entry.capacity < Self.streamsMax
        entries[slot.number] = isSpent ? nil : entry
    }
}

/// As many connections to an API server as the requests in progress need.
///
/// AsyncHTTPClient opens one HTTP/2 connection per server, and queues the requests beyond its streams.
/// Watches hold theirs for minutes, so each connection here is a client of its own.
final class ConnectionPool: Sendable {
    struct Stream: Sendable {
        fileprivate let pool: ConnectionPool
        fileprivate let slot: StreamLedger<OutboundClient>.Slot

        /// Releases the stream after `read`, which consumes the response's body.
        func finish<Value>(_ read: () async throws -> Value) async throws -> Value {
            var hasFailed = false
            defer { pool.ledger.withLock { $0.close(slot, hasFailed: hasFailed) } }
            do {
                return try await read()
            } catch {
                hasFailed = !(error is KubernetesError)
                throw error
            }
        }
    }

    private let server: String
    private let options: OutboundClient.Options
    private let ledger = Mutex(StreamLedger<OutboundClient>())

    /// Throws if the proxy variables are invalid.
    init(to server: String, options: OutboundClient.Options) throws {
        var options = options
        // Each stream is a connection if the server, or a proxy before it, lacks HTTP/2.
        options.maxConnections = StreamLedger<OutboundClient>.streamsMax
        self.server = server
        self.options = options
        try ledger.withLock { $0.close(try $0.open(connect: connect), hasFailed: false) }
    }

    /// Returns a response's head, and the stream that its body occupies until ``Stream/finish(_:)``.
    func open(
        _ request: HTTPClientRequest,
        timeout: Duration
    ) async throws -> (HTTPClientResponse, Stream) {
        var slot = try ledger.withLock { try $0.open(connect: connect) }
        do {
            let response = try await slot.connection.open(request, timeout: timeout)
            ledger.withLock { $0.noteAnswer(to: &slot) }
            return (response, Stream(pool: self, slot: slot))
        } catch {
            ledger.withLock { $0.close(slot, hasFailed: true) }
            throw error
        }
    }

    func close() { for client in ledger.withLock({ $0.connections }) { client.close() } }

    private func connect() throws -> OutboundClient {
        try OutboundClient(for: server, options: options)
    }
}
