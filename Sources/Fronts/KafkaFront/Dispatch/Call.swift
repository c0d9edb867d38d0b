internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import Synchronization

/// A client connection as handlers on any shard see it.
final class ClientConnection: Sendable {
    /// Unique within the process, and higher for later connections.
    let id: UInt64

    /// The shard of its session, and the session's slot there.
    let shard: ShardID
    let slot: UInt32

    /// The client's address in Kafka's notation, such as `/127.0.0.1`.
    let host: ByteSlice
    let listener: KafkaListener
    private let closed = Atomic(false)

    init(id: UInt64, shard: ShardID, slot: UInt32, host: ByteSlice, listener: KafkaListener) {
        self.id = id
        self.shard = shard
        self.slot = slot
        self.host = host
        self.listener = listener
    }

    /// Whether its session has ended, so that long work for it can be abandoned.
    var isClosed: Bool { closed.load(ordering: .relaxed) }

    func markClosed() { closed.store(true, ordering: .relaxed) }
}

/// A request that is being served: its header, its context, and where its response goes.
struct Call: Sendable {
    let client: ClientConnection

    /// Its position in the connection's response order.
    let request: UInt64
    let api: KafkaAPI
    let version: Int16
    let correlation: Int32
    let clientID: ByteSlice?
    let context: RequestContext
    var scope: CallerScope

    /// When the request was admitted, after any delay by a quota.
    var startedAt = Instant.zero

    /// How long the response asks the client to pause because of a quota.
    var throttleMilliseconds: Int32 = 0

    /// Whether an earlier request of the connection was still pending when this one started.
    var isPipelined = false

    /// Whether the request came as a value, and so gets its response as one.
    var isTyped = false

    /// When the request was received completely, before any wait in its connection's backlog.
    var arrivedAt = Instant.zero

    /// How long the client has asked the request to wait for records.
    var expectedWaitNanoseconds: UInt64 = 0
    var trace = RequestTrace.none

    /// The listener whose broker addresses the response must contain.
    var listener: String { client.listener.name }
}
