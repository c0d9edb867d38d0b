internal import MartletModel
internal import MartletNodeRuntime

/// A TCP connection from a client to a real session, which delays, fragments and breaks.
///
/// Bytes keep their order in each direction. The callbacks always run as events of their own, so a
/// client is never reentered.
final class ClientConnection: SimulationComponent {
    /// The size of the server's send buffer, small enough for a stalled client to fill it.
    private static let sendBufferBytes = 2_000

    let context: SimulationContext
    var onBytes: ([UInt8]) -> Void = { _ in }
    /// Called once if the connection ends for any reason but `close()`.
    var onClose: () -> Void = {}
    /// Whether the client reads.
    ///
    /// While it does not, the server's output backs up.
    var isReading = true {
        didSet { if isReading { scheduleRead() } }
    }

    private unowned let network: ClientNetwork
    private let shard: ShardHost
    private let channel: MemoryChannel
    /// Bytes on their way to the server.
    private var outbound: [UInt8] = []
    private var isClientOpen = true
    private var isWriteScheduled = false
    private var isReadScheduled = false
    /// After the server's crash, how much of its output had left the process before.
    private var bytesLeftAfterCrash: Int?

    init(
        _ network: ClientNetwork,
        to session: any ProtocolSession,
        on shard: ShardHost,
        from host: String
    ) {
        context = network.context
        self.network = network
        self.shard = shard
        channel = MemoryChannel(session, peer: SessionPeer(host: host, isLoopback: false))
        channel.highWaterBytes = Self.sendBufferBytes
        channel.onActivity = { [weak self] in self?.scheduleRead() }
        scheduleRead()
    }

    var node: SimulatedNode { shard.node }

    func send(_ bytes: [UInt8]) {
        guard isClientOpen, !bytes.isEmpty else { return }
        outbound += bytes
        scheduleWrite(after: network.nextDelay())
    }

    /// Closes the client's side.
    ///
    /// What it has sent still reaches the server.
    func close() {
        guard isClientOpen else { return }
        isClientOpen = false
        (onBytes, onClose) = ({ _ in }, {})
        scheduleWrite(after: network.nextDelay())
    }

    /// Breaks the connection.
    ///
    /// Any prefix of the bytes in flight may still arrive, much later.
    func reset() {
        guard isClientOpen else { return }
        mark(.clientConnectionReset)
        if network.random.happens(permille: 500) {
            outbound.removeLast(network.random.below(outbound.count + 1))
        }
        if isFaulty { scheduleWrite(after: network.random.heavyTailed(50_000_000)) }
        schedule(after: 0, onClose)
        close()
    }

    func serverCrashed() {
        guard bytesLeftAfterCrash == nil else { return }
        bytesLeftAfterCrash = isReading ? channel.outputByteCount : 0
        scheduleRead()
    }

    /// Drops the connection without telling the client.
    func discard() {
        isClientOpen = false
        (onBytes, onClose) = ({ _ in }, {})
        network.remove(self)
        channel.close()
    }

    private func scheduleWrite(after delay: UInt64) {
        guard !isWriteScheduled else { return }
        isWriteScheduled = true
        shard.run(after: delay) { self.write() }
    }

    /// Hands bytes to the session, on its shard's thread.
    private func write() {
        isWriteScheduled = false
        guard !isClientOpen || !network.drawsReset() else { return reset() }
        let count = network.nextReadSize(of: outbound.count)
        let bytes = Array(outbound.prefix(count))
        outbound.removeFirst(count)
        shard.cpu.charge { $0.frame + count * $0.byte }
        if !bytes.isEmpty { channel.send(bytes) }
        if !outbound.isEmpty { return scheduleWrite(after: network.nextDelay()) }
        guard !isClientOpen else { return }
        network.remove(self)
        channel.disconnect()
    }

    private func scheduleRead() {
        guard !isReadScheduled else { return }
        isReadScheduled = true
        // Taking output lets the session write more, which a paused process cannot do.
        schedule(after: shard.cpu.backlog + network.nextDelay(), on: node) { self.read() }
    }

    /// Hands the session's output to the client.
    private func read() {
        isReadScheduled = false
        if let count = bytesLeftAfterCrash {
            bytesLeftAfterCrash = 0
            deliver(channel.takeOutput(upTo: count))
            return finish()
        }
        channel.poll()
        guard isClientOpen, isReading else { return }
        if channel.outputByteCount > 0 {
            guard !network.drawsReset() else { return reset() }
            deliver(channel.takeOutput(upTo: network.nextReadSize(of: channel.outputByteCount)))
        }
        if channel.outputByteCount > 0 { return scheduleRead() }
        if !channel.isOpen || channel.isOutputClosed { finish() }
    }

    private func deliver(_ bytes: [UInt8]) {
        guard !bytes.isEmpty else { return }
        shard.cpu.charge { $0.frame + bytes.count * $0.byte }
        context.mix(ByteSlice(bytes))
        onBytes(bytes)
    }

    private func finish() {
        let onClose = onClose
        discard()
        onClose()
    }
}
