/// Chooses which of the values that were read from files return to a full cache.
///
/// An admission copies the paths of both trees that readers share, and displaces a value that is as
/// likely to be read. When misses are frequent, only a sample is admitted, which soon has every hot value.
struct ReadAdmission {
    /// The reads after an eviction that are all admitted; a full cache evicts once per tick.
    private static let unsampledReads = 16

    /// One in this many further reads is admitted.
    private static let samplingInterval = 8

    /// This many reads without an eviction show that the cache has room again.
    private static let sampledReadsMax = 8_192

    private var readsSinceEviction = Self.sampledReadsMax

    mutating func didEvict() { readsSinceEviction = 0 }

    /// Counts a read, and returns whether its value is admitted.
    mutating func admitsNext() -> Bool {
        guard readsSinceEviction < Self.sampledReadsMax else { return true }
        readsSinceEviction += 1
        return readsSinceEviction <= Self.unsampledReads
            || readsSinceEviction.isMultiple(of: Self.samplingInterval)
    }
}
