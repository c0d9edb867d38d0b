internal import MartletBytes
internal import MartletController
internal import MartletKafkaFront
internal import MartletModel
internal import MartletNodeClient
internal import MartletSessions

/// What a tunnel is connected to on one of its two nodes.
protocol TunnelEnd: AnyObject {
    /// Whether the connection has ended, and all its bytes have been taken.
    var isFinished: Bool { get }

    /// Takes a message from the other end.
    func deliver(_ message: ByteSlice) throws(DecodeError)

    /// Removes and returns messages for the other end.
    func takeMessages() -> [ByteSlice]

    func close()
}

/// The end at the client: a session that relays its connection's bytes.
///
/// It applies no backpressure, because the client sends one bounded request at a time.
final class TunnelOrigin: TunnelEnd, ProtocolSession {
    private var channel: (any SessionChannel)?
    private var messages: [ByteSlice]
    private let wake: () -> Void
    private(set) var isFinished = false

    init(_ header: TunnelHeader, wake: @escaping () -> Void) {
        messages = [header.encoded]
        self.wake = wake
    }

    func deliver(_ message: ByteSlice) {
        channel?.write(message)
        channel?.flush()
    }

    func takeMessages() -> [ByteSlice] { exchange(&messages, with: []) }

    func close() { channel?.closeWhenFlushed() }

    var acceptsInput: Bool { true }

    func channelOpened(_ channel: any SessionChannel) { self.channel = channel }

    func receive(_ bytes: UnsafeRawBufferPointer) { messages.append(ByteSlice(copying: bytes)) }

    func readCompleted() { wake() }

    func channelBecameWritable() {}

    func channelClosed() {
        (channel, messages, isFinished) = (nil, [], true)
        wake()
    }
}

/// The end at the broker: a Kafka session for the caller that the first message names.
final class TunnelTarget: TunnelEnd {
    private let kafka: KafkaFront
    private let wake: () -> Void
    private var channel: MemoryChannel?

    init(_ kafka: KafkaFront, wake: @escaping () -> Void) {
        self.kafka = kafka
        self.wake = wake
    }

    var isFinished: Bool {
        guard let channel else { return false }
        return (!channel.isOpen || channel.isOutputClosed) && channel.outputByteCount == 0
    }

    func deliver(_ message: ByteSlice) throws(DecodeError) {
        if let channel { return channel.send(message.array) }
        let header = try TunnelHeader(decoding: message)
        let session = header.caller.kafkaSession(on: kafka, listener: header.listener)
        let channel = MemoryChannel(session, peer: header.caller.peer)
        channel.highWaterBytes = ReliableStream.windowBytes
        channel.onActivity = wake
        self.channel = channel
    }

    func takeMessages() -> [ByteSlice] {
        channel?.poll()
        let bytes = channel?.takeOutput(upTo: ReliableStream.windowBytes) ?? []
        return bytes.isEmpty ? [] : [ByteSlice(bytes)]
    }

    func close() { channel?.disconnect() }
}

extension InternalCaller {
    func kafkaSession(on front: KafkaFront, listener: KafkaListener) -> KafkaSession {
        let session = KafkaSession(front, listener: listener)
        session.isInternal = true
        if !identity.isAnonymous { session.authenticate(as: identity) }
        return session
    }
}
