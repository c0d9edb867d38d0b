extension Offset {
    /// Where a partition that ends here continues, once it may have lost later records (docs/design/backups.md).
    public func resumed(at milliseconds: Int64) -> Offset {
        let next = IdentifierClock.next(after: number, at: milliseconds)
        return Offset(Swift.max(number, Swift.min(next, RecordLimits.producedOffsetMax)))
    }
}
