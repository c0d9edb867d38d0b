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
}
