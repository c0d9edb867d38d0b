extension FixedWidthInteger {
    /// Adds without wrapping around, which the sum of a few high offsets would.
    mutating func addSaturating(_ other: Self) {
        let (sum, didOverflow) = addingReportingOverflow(other)
        self = didOverflow ? (other < 0 ? .min : .max) : sum
    }
}
