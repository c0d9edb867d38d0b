import MartletCheckers

/// A seeded network that loses, duplicates and delays packets.
struct FaultyNetwork<Packet> {
    /// The percentages of packets that are lost and that are sent twice.
    var lossPercent = 0
    var duplicatePercent = 0

    /// The most steps by which a packet is delayed, which reorders packets.
    var delayMax = 0

    private var generator: SeededGenerator
    private var step = 0
    private var packets: [(dueAt: Int, packet: Packet)] = []

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    /// A number below `bound`.
    mutating func draw(_ bound: Int) -> Int { Int(generator.next() % UInt64(bound)) }

    mutating func send(_ packet: Packet) {
        for _ in 0..<(draw(100) < duplicatePercent ? 2 : 1) where draw(100) >= lossPercent {
            let delay = draw(delayMax + 1)
            packets.append((step + delay, packet))
        }
    }

    mutating func advance() { step += 1 }

    mutating func takeDue() -> [Packet] {
        let now = step
        let due = packets.filter { $0.dueAt <= now }.map(\.packet)
        packets.removeAll { $0.dueAt <= now }
        return due
    }
}
