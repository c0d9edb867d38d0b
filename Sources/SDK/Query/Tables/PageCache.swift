/// The pages that one cursor holds, which count against the query's memory.
///
/// A join starts its inner cursor again for each outer row. From the second scan on, the cursor keeps
/// its pages up to a limit, so that a small table is not fetched again and again.
final class PageCache<Key: Hashable, Page> {
    /// What an entry costs beyond its bytes, so that empty pages count too.
    private static var entryBytes: Int { 256 }

    private let session: QuerySession
    private var pages: [Key: Page] = [:]
    private var keptBytes = 0
    private var currentBytes = 0
    private var scanCount = 0

    init(_ session: QuerySession) { self.session = session }

    deinit { try? session.hold(bytes: -keptBytes - currentBytes) }

    func startScan() { scanCount += 1 }

    func page(_ key: Key, load: () throws -> (page: Page, byteCount: Int)) throws -> Page {
        if let page = pages[key] { return page }
        let (page, byteCount) = try load()
        let size = byteCount + Self.entryBytes
        if scanCount > 1, keptBytes + size <= Limits.rescanCacheBytesMax {
            pages[key] = page
            keptBytes += size
            try session.hold(bytes: size)
        }
        return page
    }

    /// Records the size of what the cursor is reading now, in place of the previous one.
    func setCurrent(byteCount: Int) throws {
        let change = byteCount - currentBytes
        currentBytes = byteCount
        try session.hold(bytes: change)
    }
}
