internal import MartletServiceModel

/// The addresses of some instances, from which each answer draws a random selection.
struct AddressPool: Sendable {
    /// For each instance, its addresses of one family.
    private let ipv4: WeightedShuffle<[[UInt8]]>
    private let ipv6: WeightedShuffle<[[UInt8]]>

    var isEmpty: Bool { ipv4.weight + ipv6.weight == 0 }

    /// `resolved` has the addresses of the instances' host names.
    init(_ instances: [InstanceRecord], resolved: [String: [IPAddress]]) {
        let addresses = instances.map { record in
            (record.address.map { [$0] } ?? resolved[record.instance.address] ?? []).map(\.bytes)
        }
        func family(byteCount: Int) -> WeightedShuffle<[[UInt8]]> {
            let lists = addresses.map { $0.filter { $0.count == byteCount } }
            return WeightedShuffle(lists.filter { !$0.isEmpty })
        }
        (ipv4, ipv6) = (family(byteCount: 4), family(byteCount: 16))
    }

    /// Up to `limit` distinct addresses, in a random order because most clients use the first.
    ///
    /// ANY gets a single record set (RFC 8482): that of a random instance's family.
    func draw(_ type: DNSType, limit: Int) -> [[UInt8]] {
        guard !isEmpty else { return [] }
        let isIPv4 =
            type == .any ? Int.random(in: 0..<ipv4.weight + ipv6.weight) < ipv4.weight : type == .a
        var seen: Set<[UInt8]> = []
        var found: [[UInt8]] = []
        for addresses in isIPv4 ? ipv4 : ipv6 {
            guard found.count < limit else { break }
            for address in addresses.shuffled() where seen.insert(address).inserted {
                found.append(address)
            }
        }
        return Array(found.prefix(limit))
    }
}
