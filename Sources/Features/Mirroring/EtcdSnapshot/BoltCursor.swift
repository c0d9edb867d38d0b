internal import MartletModel

/// Visits the entries of a bbolt bucket in key order, holding one leaf page at a time.
///
///     branch element   position, key length: UInt32 · child page: UInt64
///     leaf element     flags, position, key length, value length: UInt32
///
/// A position is relative to its element. The work is linear in the file's size whatever the file holds:
/// no more pages are read than it has, and the entries of a page may not overlap.
struct BoltCursor {
    struct Entry {
        var key: ByteSlice
        var value: ByteSlice
        var isBucket: Bool
    }

    private static let branchFlag: UInt16 = 1
    private static let leafFlag: UInt16 = 2
    private static let elementBytes = 16

    private let file: BoltFile
    private let isReversed: Bool
    private var inlinePage: ByteSlice?
    private var pageBudget: Int
    private var lastKey: ByteSlice?

    /// For each level of the tree, the pages that are still to be visited, the next one last.
    private var levels: [[UInt64]] = []

    /// The rest of the current leaf, the next entry last.
    private var entries: [Entry] = []

    /// A missing bucket is empty.
    init(_ bucket: BoltFile.Bucket?, in file: BoltFile, isReversed: Bool = false) {
        self.file = file
        self.isReversed = isReversed
        pageBudget = file.pageCount
        switch bucket {
        case .page(let id): levels = [[id]]
        case .inline(let page): inlinePage = page
        case nil: break
        }
    }

    mutating func next() throws(EtcdSnapshotError) -> Entry? {
        while true {
            if let entry = entries.popLast() {
                guard lastKey.map({ isReversed ? entry.key < $0 : $0 < entry.key }) ?? true else {
                    throw .malformed("the keys of a bucket are out of order")
                }
                lastKey = entry.key
                return entry
            }
            guard let page = try nextPage() else { return nil }
            do throws(DecodeError) {
                try enter(page)
            } catch {
                throw .malformed("invalid page: \(error)")
            }
        }
    }

    private mutating func nextPage() throws(EtcdSnapshotError) -> ByteSlice? {
        if let page = inlinePage.take() { return page }
        while !levels.isEmpty {
            if let id = levels[levels.count - 1].popLast() {
                return try file.page(id, budget: &pageBudget)
            }
            levels.removeLast()
        }
        return nil
    }

    private mutating func enter(_ page: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(page)
        try reader.skip(8)
        let flags = try reader.integer(UInt16.self)
        let count = Int(try reader.integer(UInt16.self))
        try reader.skip(4)
        switch flags {
        case Self.leafFlag:
            entries = try Self.entries(count, from: &reader)
            if !isReversed { entries.reverse() }
        // An inline page, which has no level, is always a leaf.
        case Self.branchFlag where !levels.isEmpty:
            guard levels.count < EtcdSnapshotLimits.treeDepthMax else {
                throw .malformed("the tree is too deep")
            }
            var children: [UInt64] = []
            for _ in 0..<count {
                try reader.skip(8)
                children.append(try reader.integer())
            }
            levels.append(isReversed ? children : children.reversed())
        default: throw .malformed("unexpected type \(flags)")
        }
    }

    private static func entries(
        _ count: Int,
        from reader: inout ByteReader
    ) throws(DecodeError) -> [Entry] {
        let page = reader.bytes
        var entries: [Entry] = []
        var end = BoltFile.pageHeaderBytes + count * elementBytes
        for _ in 0..<count {
            let element = reader.position
            let flags = try reader.integer(UInt32.self)
            let start = element + Int(try reader.integer(UInt32.self))
            let middle = start + Int(try reader.integer(UInt32.self))
            guard start >= end else { throw .malformed("entries overlap") }
            end = middle + Int(try reader.integer(UInt32.self))
            guard end <= page.count else { throw .truncated }
            entries.append(
                Entry(
                    key: page[start..<middle],
                    value: page[middle..<end],
                    isBucket: flags & 1 != 0
                )
            )
        }
        return entries
    }
}
