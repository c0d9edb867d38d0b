public import MartletEnvironment
public import MartletModel

// Released entries stay readable in the current file, in spares, and beyond the end of the log in
// recycled files. An erasure replaces all of these (docs/design/journal.md).
extension Journal {
    /// Rolls to a small new file, and has every earlier file deleted instead of recycled.
    ///
    /// An idle journal keeps its file. After `StorageError.full`, the call can be repeated.
    public func beginErasure() throws(StorageError) {
        try checkAlive()
        guard hasUnerasedEntries else { return }
        if let next { try unmake(next) }
        if let preparation { try discard(preparation) }
        while let spare = spares.popLast() {
            try mortal { (disk) throws(DiskError) in try disk.delete(path(spare)) }
        }
        erasureEnd = nextFileNumber
        try roll(toHold: 0, preferring: min(JournalLimits.firstFileBytes, settings.fileBytes))
        hasUnerasedEntries = false
    }

    /// Retires what it can of the files before the last `beginErasure`.
    ///
    /// Returns nil once none is left, and otherwise the groups that pin them, in ascending order.
    public func continueErasure() throws(StorageError) -> [GroupID]? {
        try checkAlive()
        try dropFiles()
        let old = files.prefix { $0.header.number < erasureEnd }
        guard old.isEmpty else { return groups(pinning: old) }
        try deleteUnreadable(before: erasureEnd)
        return nil
    }
}
