public import MartletFormats
internal import MartletModel

/// One call of `SCAN` in one home.
///
/// In the memory partition, a scan visits the volatile keys and then the backed ones, with these cursors:
///
///     position in a table · the table's partition: 8 bits
///     `backedFlag` · what the owner has remembered the last key by
///
/// A client gets them with a `tag`, by which the scan begins again if keys may have moved to a durable prefix.
public struct ScanPlan {
    public static let backedFlag: UInt64 = 1 << 40

    public let options: ScanOptions
    public let cursor: UInt64
    public let tag: UInt64

    public init(_ request: Request) throws(CommandError) {
        let tagged = try ScanOptions.cursor(request[1])
        tag = DurableListing.includes(cursor: tagged) ? 0 : tagged & Self.tag(ofLayout: .max)
        cursor = tagged - tag
        options = try ScanOptions(request, of: .scan)
    }

    public static func tag(ofLayout number: UInt64) -> UInt64 { (number % 1_024) << 42 }

    static func cursor(in partition: Int, at position: Int) -> UInt64 {
        UInt64(position) << 8 | UInt64(partition)
    }

    var partition: Int { Int(cursor & 0xff) }
    var position: UInt64 { cursor >> 8 }
    var backedCursor: UInt64? { cursor < Self.backedFlag ? nil : cursor % Self.backedFlag }
}
