internal import NIOCore

/// The address of an instance.
struct IPAddress: Sendable, Hashable {
    /// The canonical form, such as `fd00::7`.
    let text: String

    /// 4 or 16 bytes in network order.
    let bytes: [UInt8]

    /// Parses an address without brackets, port or scope.
    init?(_ given: String) {
        guard given.allSatisfy({ $0.isASCII && ($0.isHexDigit || $0 == "." || $0 == ":") }),
            let text = (try? SocketAddress(ipAddress: given, port: 0))?.ipAddress
        else { return nil }
        self.text = text
        guard text.contains(":") else {
            bytes = Self.bytes(ofGroups: text[...])
            return
        }
        let parts = text.split(separator: "::", omittingEmptySubsequences: false)
            .map(Self.bytes(ofGroups:))
        let (head, tail) = (parts[0], parts.count > 1 ? parts[1] : [])
        bytes = head + [UInt8](repeating: 0, count: 16 - head.count - tail.count) + tail
    }

    /// Whether it is `0.0.0.0` or `::`, which a server listens on but no client can connect to.
    var isUnspecified: Bool { bytes.allSatisfy { $0 == 0 } }

    /// The last group of an IPv6 address may be a dotted IPv4 address.
    private static func bytes(ofGroups text: Substring) -> [UInt8] {
        text.split(separator: ":").flatMap { group -> [UInt8] in
            guard let word = UInt16(group, radix: 16) else {
                return group.split(separator: ".").compactMap { UInt8($0) }
            }
            return [UInt8(word >> 8), UInt8(word & 0xff)]
        }
    }
}
