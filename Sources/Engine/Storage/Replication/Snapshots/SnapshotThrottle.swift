/// A token bucket for the snapshot bytes that a shard sends, over all groups and followers.
///
/// It keeps a replica that is catching up from taking the disk and the network from the voters.
struct SnapshotThrottle {
    /// It may fall below zero by one chunk, which later ticks make up for.
    private var allowance = 0

    private let ticksPerSecond: Int

    init(tickNanoseconds: UInt64) { ticksPerSecond = max(1, Int(1_000_000_000 / tickNanoseconds)) }

    /// Whether another chunk may be sent now.
    var isOpen: Bool { allowance > 0 }

    /// Unused allowance does not accumulate.
    mutating func passTick(bytesPerSecond: Int) {
        let bytesPerTick = max(1, bytesPerSecond / ticksPerSecond)
        allowance = min(bytesPerTick, allowance + bytesPerTick)
    }

    mutating func spend(_ byteCount: Int) { allowance -= byteCount }

    /// Returns what was charged for a chunk beyond its length.
    mutating func refund(_ byteCount: Int) { allowance += byteCount }
}
