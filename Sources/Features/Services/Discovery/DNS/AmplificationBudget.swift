/// Limits by how much UDP responses to one network may exceed their queries in each second.
///
/// A source address can be forged, to aim large responses at a victim. A response beyond the budget is
/// truncated instead of dropped, so a real client in that network retries over TCP.
struct AmplificationBudget {
    /// Networks share this many counters, so that forged addresses cannot make the table grow.
    private static let bucketCount = 4_096

    /// Empty until the first query.
    private var spent: [Int] = []
    private var second: UInt64?

    /// Takes `byteCount` from the budget of the address's /24 or /56; false if not that much is left.
    mutating func spend(_ byteCount: Int, on address: IPAddress, inSecond now: UInt64) -> Bool {
        if second.map({ now > $0 }) ?? true {
            (spent, second) = (Array(repeating: 0, count: Self.bucketCount), now)
        }
        // Swift seeds the hash in each process, so nobody can choose networks that collide.
        let bucket = Int(address.network.hashValue.magnitude % UInt(Self.bucketCount))
        guard spent[bucket] + byteCount <= DiscoveryLimits.amplificationBytesPerSecond else {
            return false
        }
        spent[bucket] += byteCount
        return true
    }
}

extension IPAddress {
    /// A socket that listens on `::` reports IPv4 clients as `::ffff:a.b.c.d`.
    fileprivate var network: ArraySlice<UInt8> {
        let isMapped = bytes.starts(with: [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff])
        return bytes.count == 4 || isMapped ? bytes.suffix(4).prefix(3) : bytes.prefix(7)
    }
}
