internal import MartletModel
internal import MartletPeerWire

/// The receiving ends of the links: streams of bytes, which production's `FrameAssembler` cuts.
///
/// Most frames pass it by, as to take them apart and put them together costs more than all that a node
/// does with them.
struct SimulatedConnections {
    struct Connection {
        var assembler = FrameAssembler()

        /// What has arrived and is not read yet, with the lengths.
        var unread: ArraySlice<UInt8> = []

        /// The frames in that, or begun in the assembler: what is to come out of it.
        var expected: [ByteSlice] = []

        /// Until its sender has dialled again, what it sends is lost.
        var closedUntil: UInt64 = 0
    }

    /// What a node does with the bytes that have arrived.
    enum Reading {
        case whole
        case byteByByte

        /// So many now, and the others later.
        case stalled(after: Int)

        /// So many, and then the connection ends.
        case reset(after: Int)
    }

    /// How long a transport waits before it dials again, and how long it takes silence for the end.
    static let redialTime: ClosedRange<UInt64> = 1_000_000...100_000_000
    static let silenceMax: UInt64 = 10_000_000_000

    private let nodes: Int
    private var connections: [Connection]
    private var shortReadsPermille = 0
    private var resetsPermille = 0
    var random: SeededGenerator

    init(_ options: SimulationOptions) {
        nodes = options.nodes
        connections = [Connection](repeating: Connection(), count: nodes * nodes)
        random = SeededGenerator(seed: options.seed, subsystem: "connections")
        if options.has(.shortReads) { shortReadsPermille = random.pick([2, 10, 50]) }
        if options.has(.resets) { resetsPermille = random.pick([1, 1, 5]) }
    }

    subscript(source: Int, target: Int) -> Connection {
        get { connections[source * nodes + target] }
        _modify { yield &connections[source * nodes + target] }
    }

    mutating func reading(of count: Int) -> Reading {
        let drawn = random.below(1_000)
        guard drawn < resetsPermille + shortReadsPermille else { return .whole }
        if drawn < resetsPermille { return .reset(after: random.below(count)) }
        return random.happens(permille: 300) ? .byteByByte : .stalled(after: random.below(count))
    }

    /// All are open from now on, and read at once.
    mutating func heal() {
        shortReadsPermille = 0
        resetsPermille = 0
        for place in connections.indices { connections[place].closedUntil = 0 }
    }
}

extension SimulatedConnections.Connection {
    mutating func append(_ frame: ByteSlice) {
        unread += (0..<4).map { UInt8(truncatingIfNeeded: frame.count >> (8 * $0)) }
        unread += frame.array
        expected.append(frame)
    }

    /// The frames that become whole by reading `count` bytes, `step` at a time; nil unless they are
    /// those that were sent.
    mutating func read(_ count: Int, by step: Int) -> [ByteSlice]? {
        var frames: [ByteSlice] = []
        for start in stride(from: 0, to: count, by: step) {
            var piece = unread.prefix(min(step, count - start))
            unread.removeFirst(piece.count)
            while case .frame(let frame)? = try? assembler.next(from: &piece) {
                frames.append(frame)
            }
        }
        guard expected.starts(with: frames), unread.isEmpty == (frames.count == expected.count)
        else { return nil }
        expected.removeFirst(frames.count)
        return frames
    }
}
