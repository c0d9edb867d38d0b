/// An IP address, which is equal however it was written.
public struct HostAddress: Sendable, Hashable {
    private typealias Text = ArraySlice<UInt8>

    private static let textBytesMax = 45
    private static let colon = UInt8(ascii: ":")
    private static let mappedPrefix: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff]

    /// 4 or 16 bytes in network order.
    ///
    /// `::ffff:a.b.c.d`, which is how a socket that listens on `::` reports IPv4 clients, has 4.
    public let bytes: [UInt8]

    public init?(_ text: String) {
        guard let bytes = Self.parse(text) else { return nil }
        self.bytes = bytes.starts(with: Self.mappedPrefix) ? Array(bytes.suffix(4)) : bytes
    }

    /// The bytes of an address as written (RFC 4291, section 2.2), without brackets, port or scope.
    public static func parse(_ text: String) -> [UInt8]? {
        guard (2...textBytesMax).contains(text.utf8.count) else { return nil }
        let text = Text(text.utf8)
        guard text.contains(colon) else { return octets(text) }
        let gap = text.indices.dropLast().first { text[$0] == colon && text[$0 + 1] == colon }
        guard let gap else { return groups(text).flatMap { $0.count == 16 ? $0 : nil } }
        guard !text[..<gap].contains(UInt8(ascii: ".")), let head = groups(text[..<gap]),
            let tail = groups(text[(gap + 2)...]), head.count + tail.count < 16
        else { return nil }
        let zeros = [UInt8](repeating: 0, count: 16 - head.count - tail.count)
        return head + zeros + tail
    }

    /// Leading zeros are rejected, because some programs read them as octal.
    private static func octets(_ text: Text) -> [UInt8]? {
        let octets = text.split(separator: UInt8(ascii: "."))
            .compactMap { UInt8(String(decoding: $0, as: UTF8.self)) }
        let canonical = octets.map { String($0) }.joined(separator: ".")
        return octets.count == 4 && canonical.utf8.elementsEqual(text) ? octets : nil
    }

    /// The last group may be a dotted IPv4 address.
    private static func groups(_ text: Text) -> [UInt8]? {
        guard !text.isEmpty else { return [] }
        var bytes: [UInt8] = []
        for group in text.split(separator: colon, omittingEmptySubsequences: false) {
            if group.endIndex == text.endIndex, let last = octets(group) { return bytes + last }
            guard group.count <= 4, group.allSatisfy({ $0 >= UInt8(ascii: "0") }),
                let word = UInt16(String(decoding: group, as: UTF8.self), radix: 16)
            else { return nil }
            bytes += [UInt8(word >> 8), UInt8(word & 0xff)]
        }
        return bytes
    }
}
