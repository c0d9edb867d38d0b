import Groups

extension StartOptions {
    /// At least what a few batches of the largest kind need.
    func parseRecordMemory() throws(Complaint) -> Int {
        guard let recordMemoryBytes else { return Limits.recordMemoryBytes }
        let allowed = Limits.recordMemoryBytesMin...Limits.recordMemoryBytesMax
        guard let number = Int(recordMemoryBytes), allowed.contains(number) else {
            throw Complaint(
                failure: "'\(recordMemoryBytes)' is no memory for records",
                cause: "--record-memory-bytes takes a whole number of bytes, from "
                    + "\(allowed.lowerBound) to \(allowed.upperBound)",
                fix: "--record-memory-bytes \(Limits.recordMemoryBytes)"
            )
        }
        return number
    }

    /// Larger than any disk, and small enough that sums with it cannot overflow.
    private static let diskReserveBytesMax = 1 << 60

    func parseDiskReserve() throws(Complaint) -> Int? {
        guard let diskReserveBytes else { return nil }
        guard let number = Int(diskReserveBytes), (0...Self.diskReserveBytesMax).contains(number)
        else {
            throw Complaint(
                failure: "invalid disk reserve '\(diskReserveBytes)'",
                cause: "--disk-reserve-bytes takes a whole number of bytes, or 0 for no reserve",
                fix: "--disk-reserve-bytes \(1 << 30)"
            )
        }
        return number
    }
}
