internal import Glibc
internal import MartletCPosix
public import MartletHost
internal import MartletModel

// The checked calls that only Linux has. They are not in Host, because the SDK builds that module.
extension OpenFile {
    /// Writes all slices from `offset`, with few calls.
    func write(slices: [ByteSlice], at offset: Int) throws(FileError) {
        var writer = VectorWriter(file: self, offset: offset)
        try writer.write(slices)
    }

    /// Writes the start of `vectors` with one call, and returns how many bytes that were.
    func writeSome(of vectors: ArraySlice<iovec>, at offset: Int) throws(FileError) -> Int {
        let count = try FileError.check("write", path) {
            vectors.withUnsafeBufferPointer {
                pwritev(descriptor, $0.baseAddress, Int32($0.count), offset)
            }
        }
        guard count > 0 else { throw FileError("write", path, code: EIO) }
        return count
    }

    /// Allocates blocks for `range`; returns false if the file system cannot.
    @discardableResult
    public func allocate(_ range: Range<Int>) throws(FileError) -> Bool {
        try ifSupported("allocate") {
            errno = posix_fallocate(descriptor, range.lowerBound, range.count)
            return errno == 0 ? 0 : -1
        }
    }

    /// Frees the blocks of `range`, which then reads as zeros; returns false if the file system cannot.
    func punchHole(in range: Range<Int>) throws(FileError) -> Bool {
        try ifSupported("free") { martlet_punch_hole(descriptor, range.lowerBound, range.count) }
    }

    /// Sets whether reads and writes bypass the page cache; returns false if the file system cannot.
    @discardableResult
    func setDirect(_ isDirect: Bool) -> Bool { martlet_set_direct(descriptor, isDirect) == 0 }

    /// Syncs the whole file system that this file is on.
    func syncFileSystem() throws(FileError) {
        try FileError.check("sync", path) { martlet_sync_all(descriptor) }
    }

    /// The magic number of the file system (statfs(2)).
    func fileSystemType() throws(FileError) -> Int {
        try FileError.check("inspect", path) { martlet_file_system(descriptor) }
    }

    /// Starts writing the dirty pages; the next sync reports what fails.
    func beginWriteback() { martlet_begin_writing(descriptor) }

    /// Drops the clean pages, so that they are read from the disk again.
    func dropCache() throws(FileError) {
        try ifSupported("uncache") {
            errno = posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
            return errno == 0 ? 0 : -1
        }
    }

    /// False if a system call filter forbids `isCached`.
    static let canInspectCache = mincore(nil, 0, nil) == 0

    /// Whether the page cache holds any byte of `ranges`, none of which may be empty.
    func isCached(anyOf ranges: [Range<Int>]) throws(FileError) -> Bool {
        guard let end = ranges.map(\.upperBound).max() else { return false }
        let pageBytes = sysconf(Int32(_SC_PAGESIZE))
        var pages = [UInt8](repeating: 0, count: (end - 1) / pageBytes + 1)
        let start = mmap(nil, end, PROT_NONE, MAP_SHARED, descriptor, 0)
        guard start != MAP_FAILED else { throw FileError("inspect", path, code: errno) }
        defer { munmap(start, end) }
        try FileError.check("inspect", path) { mincore(start, end, &pages) }
        return ranges.contains { range in
            let numbers = range.lowerBound / pageBytes...(range.upperBound - 1) / pageBytes
            return pages[numbers].contains { $0 & 1 == 1 }
        }
    }

    /// Advises the kernel that `range` will be read soon, or not for a long time.
    func advise(_ range: Range<Int>, isNeeded: Bool) {
        let advice = isNeeded ? POSIX_FADV_WILLNEED : POSIX_FADV_DONTNEED
        posix_fadvise(descriptor, range.lowerBound, range.count, advice)
    }

    @discardableResult
    private func ifSupported(_ operation: String, _ call: () -> Int32) throws(FileError) -> Bool {
        do throws(FileError) {
            try FileError.check(operation, path, call)
            return true
        } catch {
            guard [EOPNOTSUPP, ENOSYS, EINVAL].contains(error.code) else { throw error }
            return false
        }
    }
}
