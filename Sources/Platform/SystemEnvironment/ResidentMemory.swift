internal import Glibc
internal import MartletCPosix
internal import MartletHost

/// Measures the process's anonymous resident memory; the kernel can evict the rest.
public struct ResidentMemory {
    /// Kept open, because a flooded node may have no descriptor left.
    private let file = try? OpenFile("/proc/self/statm", .read)

    public init() {}

    /// Nil if the system does not tell.
    public var byteCount: Int? {
        guard let text = try? file?.read(at: 0, count: 128) else { return nil }
        // The second and third fields are the resident pages, and those of them that files back (proc(5)).
        let pages = String(decoding: text, as: UTF8.self).split(separator: " ").prefix(3)
            .compactMap { Int($0) }
        return pages.count == 3 ? (pages[1] - pages[2]) * Int(getpagesize()) : nil
    }

    /// Has the allocator return its free pages to the system now; it may take milliseconds.
    public static func purge() { martlet_purge_allocator() }
}
