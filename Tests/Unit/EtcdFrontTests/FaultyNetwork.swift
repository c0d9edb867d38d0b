/// A seeded network that loses, duplicates and delays packets.
struct FaultyNetwork<Packet> {
    /// The percentages of packets that are lost and that are sent twice.
    var lossPercent = 0
    var duplicatePercent = 0

    /// The most steps by which a packet is delayed, which reorders packets.
    var delayMax = 0

    private var state: UInt64
    private var step = 0
    private var packets: [(dueAt: Int, packet: Packet)] = []

    init(seed: UInt64) { state = seed }

    /// A number below `bound`, by SplitMix64.
    mutating func draw(_ bound: Int) -> Int {
        state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = (state ^ (state >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return Int((mixed ^ (mixed >> 31)) % UInt64(bound))
    }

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
