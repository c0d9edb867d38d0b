/// One IP address, or a block in CIDR notation (RFC 4632) such as `10.0.0.0/8`.
public struct HostRange: Sendable, Hashable {
    let base: [UInt8]
    private let prefixLength: Int

    /// Nil if a bit after the prefix is set, because `10.1.2.3/8` may be meant as one address.
    public init?(_ text: String) {
        let parts = text.utf8.split(
            separator: UInt8(ascii: "/"),
            maxSplits: 1,
            omittingEmptySubsequences: false
        ).map { String(decoding: $0, as: UTF8.self) }
        guard let address = HostAddress(parts[0]), let written = HostAddress.parse(parts[0]) else {
            return nil
        }
        let suffix = parts.count == 2 ? parts[1] : String(written.count * 8)
        guard let length = UInt8(suffix), String(length) == suffix else { return nil }
        base = address.bytes
        // The length of an IPv4-mapped block counts the 96 bits before the IPv4 address.
        prefixLength = Int(length) - (written.count - base.count) * 8
        guard (0...base.count * 8).contains(prefixLength), contains(address) else { return nil }
    }

    public func contains(_ address: HostAddress) -> Bool {
        address.bytes.count == base.count
            && base.indices.allSatisfy { index in
                let mask = ~(UInt8.max >> max(prefixLength - index * 8, 0))
                return address.bytes[index] & mask == base[index]
            }
    }
}
