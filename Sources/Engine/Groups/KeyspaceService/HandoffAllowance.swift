/// Bounds the compacted changes that a shard keeps for the watches of members that are cut off.
///
/// Such a member hands its watches over only when it returns. Keyspaces sleep on their claims until then.
struct HandoffAllowance {
    private static let bytesMax = 8 << 20

    private var claims: [Int: Int] = [:]
    private var claimedBytes = 0

    var isEmpty: Bool { claims.isEmpty }

    /// Replaces a replica's claim; if the new one does not fit, it has none.
    mutating func claim(_ byteCount: Int, for slot: Int) -> Bool {
        release(slot)
        guard claimedBytes + byteCount <= Self.bytesMax else { return false }
        claims[slot] = byteCount
        claimedBytes += byteCount
        return true
    }

    mutating func release(_ slot: Int) { claimedBytes -= claims.removeValue(forKey: slot) ?? 0 }

    /// Ends all claims, and returns their slots.
    mutating func releaseAll() -> [Int] {
        defer { self = HandoffAllowance() }
        return claims.keys.sorted()
    }
}
