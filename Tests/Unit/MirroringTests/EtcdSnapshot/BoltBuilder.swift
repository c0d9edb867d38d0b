import MartletModel

@testable import MartletMirroring

/// Writes bbolt files with pages of 512 bytes, including ones that bbolt would never write.
struct BoltBuilder {
    typealias Entry = (key: ByteSlice, value: ByteSlice)

    static let pageSize = 512
    private(set) var bytes = [UInt8](repeating: 0, count: 2 * pageSize)

    var nextPage: UInt64 { UInt64(bytes.count / Self.pageSize) }

    mutating func leaf(_ entries: [Entry], areBuckets: Bool = false) -> UInt64 {
        append(flags: 2, count: entries.count, Self.elements(entries, areBuckets: areBuckets))
    }

    mutating func branch(_ children: [UInt64]) -> UInt64 {
        var body = ByteWriter()
        for child in children {
            body.integer(UInt64(0))
            body.integer(child)
        }
        return append(flags: 1, count: children.count, body.slice)
    }

    static func bucket(root: UInt64) -> ByteSlice {
        var writer = ByteWriter()
        writer.integer(root)
        writer.integer(UInt64(0))
        return writer.slice
    }

    static func inline(_ entries: [Entry]) -> ByteSlice {
        var writer = ByteWriter()
        writer.slice(bucket(root: 0))
        writer.slice(header(0, flags: 2, count: entries.count, overflow: 0))
        writer.slice(elements(entries, areBuckets: false))
        return writer.slice
    }

    /// Writes a root bucket, and the meta page that its transaction selects.
    mutating func commit(_ buckets: [Entry], transaction: UInt64) {
        let root = leaf(buckets.sorted { $0.key < $1.key }, areBuckets: true)
        var meta = ByteWriter()
        for number in [0xed0c_daed, 2, UInt32(Self.pageSize), 0] { meta.integer(number) }
        for number in [root, 0, .max, nextPage, transaction] { meta.integer(number) }
        meta.integer(BoltFile.checksum(of: meta.slice))
        let page = Self.header(transaction % 2, flags: 4, count: 0, overflow: 0).array + meta.bytes
        let start = Int(transaction % 2) * Self.pageSize
        bytes.replaceSubrange(start..<start + page.count, with: page)
    }

    private mutating func append(flags: UInt16, count: Int, _ body: ByteSlice) -> UInt64 {
        let (id, overflow) = (nextPage, (16 + body.count - 1) / Self.pageSize)
        bytes += Self.header(id, flags: flags, count: count, overflow: overflow).array + body.array
        bytes += [UInt8](repeating: 0, count: (overflow + 1) * Self.pageSize - 16 - body.count)
        return id
    }

    private static func header(_ id: UInt64, flags: UInt16, count: Int, overflow: Int) -> ByteSlice
    {
        var writer = ByteWriter()
        writer.integer(id)
        writer.integer(flags)
        writer.integer(UInt16(count))
        writer.integer(UInt32(overflow))
        return writer.slice
    }

    private static func elements(_ entries: [Entry], areBuckets: Bool) -> ByteSlice {
        var (writer, data) = (ByteWriter(), ByteWriter())
        for (index, entry) in entries.enumerated() {
            let position = 16 * (entries.count - index) + data.count
            for number in [areBuckets ? 1 : 0, position, entry.key.count, entry.value.count] {
                writer.integer(UInt32(number))
            }
            data.slice(entry.key)
            data.slice(entry.value)
        }
        writer.slice(data.slice)
        return writer.slice
    }
}
