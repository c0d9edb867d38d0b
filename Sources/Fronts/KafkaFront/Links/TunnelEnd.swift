internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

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

/// The end at the broker: a Kafka session for the caller that the first message names.
final class TunnelTarget: TunnelEnd {
    private unowned let kafka: KafkaFront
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
        let session = KafkaSession(
            kafka,
            listener: header.listener,
            internalCaller: header.caller.identity
        )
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
