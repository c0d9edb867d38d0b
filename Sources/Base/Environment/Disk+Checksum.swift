internal import MartletModel

/// The read size for a checksum, small enough to stay in the CPU cache.
private let bytesCheckedAtOnce = 64 << 10

extension Disk {
    /// Returns the CRC-32C of a range without keeping its bytes, or nil if some are missing.
    public func checksum(of range: Range<Int>, in file: FileID) throws(DiskError) -> UInt32? {
        var checksum = CRC32C()
        for start in stride(from: range.lowerBound, to: range.upperBound, by: bytesCheckedAtOnce) {
            let count = min(bytesCheckedAtOnce, range.upperBound - start)
            let bytes = try read(file, at: start, count: count)
            guard bytes.count == count else { return nil }
            checksum.add(bytes)
        }
        return checksum.value
    }
}
