public import MartletModel

/// Maps group IDs to array positions in constant time: a hash table with linear probing.
///
/// It is queried several times per request, which is too often for `Dictionary`'s SipHash. Clients cannot
/// choose group IDs, so multiplicative hashing is enough (Knuth, TAOCP, §6.4).
public struct GroupIndex: Sendable {
    private typealias Entry = (group: GroupID, position: Int)

    /// The count is a power of two, and at most half are in use.
    private var buckets: [Entry?] = Array(repeating: nil, count: 8)

    public private(set) var count = 0

    public init() {}

    public subscript(group: GroupID) -> Int? {
        get { buckets[bucket(of: group)]?.position }
        set {
            let bucket = bucket(of: group)
            guard let newValue else { return remove(at: bucket) }
            if buckets[bucket] == nil { count += 1 }
            buckets[bucket] = (group, newValue)
            if count * 2 > buckets.count { grow() }
        }
    }

    private var mask: Int { buckets.count - 1 }

    private func firstBucket(of group: GroupID) -> Int {
        Int((group.number &* 0x9e37_79b9_7f4a_7c15) &>> UInt64(mask.leadingZeroBitCount))
    }

    /// The bucket that holds the group, or else the empty one that would take it.
    private func bucket(of group: GroupID) -> Int {
        var bucket = firstBucket(of: group)
        while let entry = buckets[bucket], entry.group != group { bucket = (bucket + 1) & mask }
        return bucket
    }

    /// Moves later entries back, so that no probe ends early and no tombstone is needed.
    private mutating func remove(at bucket: Int) {
        guard buckets[bucket] != nil else { return }
        count -= 1
        var (gap, next) = (bucket, (bucket + 1) & mask)
        while let entry = buckets[next] {
            let displacement = (next - firstBucket(of: entry.group)) & mask
            if displacement >= (next - gap) & mask {
                buckets[gap] = entry
                gap = next
            }
            next = (next + 1) & mask
        }
        buckets[gap] = nil
    }

    private mutating func grow() {
        let former = buckets
        buckets = Array(repeating: nil, count: former.count * 2)
        for case let entry? in former { buckets[bucket(of: entry.group)] = entry }
    }
}
