public import MartletModel

/// The value of a `tracestate` header (W3C Trace Context, section 3.3), which spans carry unchanged.
public struct TraceState: Sendable, Equatable {
    /// The length that the specification asks vendors to propagate.
    public static let bytesMax = 512

    private static let membersMax = 32

    public static let empty = TraceState(text: "")

    /// Printable ASCII.
    public let text: String

    private init(text: String) { self.text = text }

    /// A header that is malformed or longer than ``bytesMax`` gives the empty state.
    public init(parsing header: ByteSlice) {
        guard header.count <= Self.bytesMax else {
            self = .empty
            return
        }
        let isBlank = { (byte: UInt8) in byte == 0x20 || byte == 0x09 }
        let members = header.array.split(separator: UInt8(ascii: ",")).compactMap { member in
            member.lastIndex { !isBlank($0) }.map { member[...$0].drop(while: isBlank) }
        }
        guard members.count <= Self.membersMax, members.allSatisfy(Self.isMember) else {
            self = .empty
            return
        }
        text = members.map { String(decoding: $0, as: UTF8.self) }.joined(separator: ",")
    }

    private static func isMember(_ member: ArraySlice<UInt8>) -> Bool {
        let parts = member.split(separator: UInt8(ascii: "="), omittingEmptySubsequences: false)
        guard parts.count == 2, let first = parts[0].first, !parts[1].isEmpty else { return false }
        let isAlphanumeric = { (byte: UInt8) in byte &- 0x30 < 10 || byte &- 0x61 < 26 }
        return isAlphanumeric(first)
            && parts[0].allSatisfy { isAlphanumeric($0) || "_-*/@".utf8.contains($0) }
            && parts[1].allSatisfy { (0x20...0x7e).contains($0) }
    }
}
