extension Sequence<Int64> {
    /// The sum of lags or other distances between offsets, in which a negative one counts as zero.
    ///
    /// It stops at `Int64.max`, which a few partitions with high offsets exceed.
    public var saturatingSum: Int64 {
        reduce(0) { total, count in total + Swift.min(Swift.max(0, count), Int64.max - total) }
    }
}
