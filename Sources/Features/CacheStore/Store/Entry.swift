internal import MartletFormats
internal import MartletModel

/// A key of the cache with its value, a field of a hash, or a member of a set.
struct Entry {
    /// The key and then the value, in one allocation.
    private var bytes: [UInt8] = []

    /// Nil if the value is a string.
    var container: Container?

    /// In milliseconds since the Unix epoch; zero if the key does not expire.
    var expiresAt: Int64 = 0

    /// The reading of `EvictionPolicy`'s clock at the last access.
    var lastUsed: UInt64 = 0
    let hash: UInt32
    private let keyCount: UInt16

    /// A logarithmic count of the accesses, for LFU.
    var frequency = EvictionPolicy.initialFrequency

    /// Whether this is a cached copy of a backed key.
    var isCopy = false

    init(_ key: CacheKey, value: ByteSlice) {
        hash = key.hash
        keyCount = UInt16(key.bytes.count)
        bytes.reserveCapacity(key.bytes.count + value.count)
        bytes.append(slice: key.bytes)
        bytes.append(slice: value)
    }

    var key: ByteSlice { ByteSlice(bytes)[0..<Int(keyCount)] }

    var value: ByteSlice { ByteSlice(bytes)[Int(keyCount)..<bytes.count] }

    var type: ValueType { container?.type ?? .string }

    /// The score of a sorted set's member, which is never evicted alone and so needs no `lastUsed`.
    var score: Double {
        get { Double(bitPattern: lastUsed) }
        set { lastUsed = newValue.bitPattern }
    }

    /// The heap memory that the entry refers to.
    var heapBytes: Int { bytes.heapBytes + (container?.byteCount ?? 0) }

    /// A hash also expires with the last of its fields.
    func isExpired(at now: Int64) -> Bool {
        expiresAt != 0 && now > expiresAt || container?.summary?.hasEnded(at: now) == true
    }

    /// The time after which the key has expired or has something to reclaim, or zero.
    var dueAt: Int64 { container?.summary?.dueAt(withKeyExpiry: expiresAt) ?? expiresAt }

    func isDue(at now: Int64) -> Bool { dueAt != 0 && now > dueAt }

    /// Reuses the allocation unless that would waste much of it.
    mutating func setValue(_ value: ByteSlice) {
        let needed = Int(keyCount) + value.count
        // The allocator would round a new array up by as much.
        if needed <= bytes.capacity, bytes.capacity <= needed + max(32, needed / 4 + 8) {
            bytes.removeLast(bytes.count - Int(keyCount))
        } else {
            let key = key
            bytes = []
            bytes.reserveCapacity(needed)
            bytes.append(slice: key)
        }
        bytes.append(slice: value)
    }

    /// Overwrites or extends the value from `offset` on, and fills a gap with zeros.
    mutating func write(_ part: ByteSlice, at offset: Int) {
        let start = Int(keyCount) + offset
        if start > bytes.count { bytes += [UInt8](repeating: 0, count: start - bytes.count) }
        bytes.replaceSubrange(start..<min(start + part.count, bytes.count), with: part.array)
    }
}

extension Array {
    /// The size of the allocation: the capacity, the array's header and the allocator's.
    var heapBytes: Int {
        capacity == 0 ? 0 : (capacity * MemoryLayout<Element>.stride + 32 + 8 + 15) & ~15
    }
}
