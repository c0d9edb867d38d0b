internal import MartletModel

/// A bbolt database, read page by page.
///
///     page     ID: UInt64 · flags: UInt16 · count: UInt16 · overflow pages: UInt32 · content
///     meta     magic, version, page size, flags: UInt32 · root bucket · freelist, page count,
///              transaction, FNV-1a of all before: UInt64
///     bucket   root page, sequence: UInt64; if the root is 0, an inline leaf page follows
///
/// Numbers have the byte order of the machine that wrote them; only little-endian files are read.
struct BoltFile {
    /// The root of a bucket's B+ tree.
    enum Bucket {
        case page(UInt64)
        case inline(ByteSlice)
    }

    private struct Meta {
        var pageSize: Int
        var root: UInt64
        var pageCount: UInt64
        var transaction: UInt64
    }

    static let pageHeaderBytes = 16
    private static let metaBytes = 64
    private static let magic: UInt32 = 0xed0c_daed
    private static let version: UInt32 = 2
    private static let pageSizes = (9...24).map { 1 << $0 }

    private let meta: Meta
    private let read: EtcdSnapshot.Read

    var pageCount: Int { Int(meta.pageCount) }

    /// Chooses the valid meta page with the later transaction, as bbolt does.
    init(byteCount: Int, read: @escaping EtcdSnapshot.Read) throws(EtcdSnapshotError) {
        let metas = try Self.metas(read)
        guard let meta = metas.max(by: { $0.transaction < $1.transaction }) else {
            throw .malformed("both meta pages are invalid")
        }
        guard meta.pageCount <= UInt64(byteCount / meta.pageSize) else { throw .truncated }
        self.meta = meta
        self.read = read
    }

    /// Whether the file starts like a bbolt database, or has a valid second meta page.
    static func isBolt(_ read: EtcdSnapshot.Read) throws(EtcdSnapshotError) -> Bool {
        var reader = ByteReader(try read(pageHeaderBytes, 4))
        if (try? reader.integer(UInt32.self)) == magic { return true }
        return try !metas(read).isEmpty
    }

    private static func metas(_ read: EtcdSnapshot.Read) throws(EtcdSnapshotError) -> [Meta] {
        let start = try read(pageHeaderBytes, metaBytes)
        let first = try? meta(in: start)
        // Without the first, only the position of the second tells the page size.
        for size in first.map({ [$0.pageSize] }) ?? pageSizes {
            let bytes = try read(size + pageHeaderBytes, metaBytes)
            let second = try? meta(in: bytes)
            if let second, second.pageSize == size { return [first, second].compactMap(\.self) }
        }
        return first.map { [$0] } ?? []
    }

    private static func meta(in bytes: ByteSlice) throws(DecodeError) -> Meta {
        var reader = ByteReader(bytes)
        guard try reader.integer(UInt32.self) == magic, try reader.integer(UInt32.self) == version
        else { throw .malformed("not a meta page") }
        let pageSize = Int(try reader.integer(UInt32.self))
        try reader.skip(4)
        let root = try reader.integer(UInt64.self)
        try reader.skip(16)
        let pageCount = try reader.integer(UInt64.self)
        let transaction = try reader.integer(UInt64.self)
        let stored = try reader.integer(UInt64.self)
        guard stored == checksum(of: bytes[0..<metaBytes - 8]), pageSizes.contains(pageSize) else {
            throw .malformed("invalid meta page")
        }
        return Meta(pageSize: pageSize, root: root, pageCount: pageCount, transaction: transaction)
    }

    /// FNV-1a with 64 bits.
    static func checksum(of bytes: ByteSlice) -> UInt64 {
        bytes.array.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }

    /// The top-level buckets that have one of `names`.
    func buckets(named names: [ByteSlice]) throws(EtcdSnapshotError) -> [ByteSlice: Bucket] {
        var buckets: [ByteSlice: Bucket] = [:]
        var cursor = BoltCursor(.page(meta.root), in: self)
        while let entry = try cursor.next() {
            guard names.contains(entry.key) else { continue }
            var reader = ByteReader(entry.value)
            guard entry.isBucket, entry.value.count >= 16,
                let root = try? reader.integer(UInt64.self)
            else { throw .malformed("\(entry.key.text) is not a bucket") }
            buckets[entry.key] =
                root == 0 ? .inline(entry.value[16..<entry.value.count]) : .page(root)
        }
        return buckets
    }

    /// Reads a page with its overflow pages, and deducts them from `budget`.
    func page(_ id: UInt64, budget: inout Int) throws(EtcdSnapshotError) -> ByteSlice {
        guard id >= 2, id < meta.pageCount else { throw .malformed("page \(id) is out of range") }
        let offset = Int(id) * meta.pageSize
        let first = try read(offset, meta.pageSize)
        guard first.count == meta.pageSize else { throw .truncated }
        var reader = ByteReader(first)
        guard (try? reader.integer(UInt64.self)) == id, (try? reader.skip(4)) != nil,
            let overflow = try? reader.integer(UInt32.self), UInt64(overflow) < meta.pageCount - id
        else { throw .malformed("page \(id) has an invalid header") }
        budget -= Int(overflow) + 1
        guard budget >= 0 else { throw .malformed("pages are referenced more than once") }
        guard overflow > 0 else { return first }
        let count = (Int(overflow) + 1) * meta.pageSize
        guard count <= EtcdSnapshotLimits.pageBytesMax else {
            throw .malformed("page \(id) is too large")
        }
        let whole = try read(offset, count)
        guard whole.count == count else { throw .truncated }
        return whole
    }
}
