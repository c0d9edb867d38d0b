internal import MartletModel

/// Sorts versions by value in bounded memory: it keeps a prefix of each, and reads again on a tie.
struct ValueOrder {
    private typealias Entry = (version: KeyVersion, prefix: ByteSlice)

    let history: KeyHistory

    /// Nil for the limit of the history's source.
    var bytesMax: Int?

    /// Equal values stay in ascending key order.
    func sort(_ versions: inout [KeyVersion], isDescending: Bool) throws(KeyspaceError) {
        let bytesMax = bytesMax ?? history.source?.sortedBytesMax ?? 0
        let prefixBytes = bytesMax / max(1, versions.count)
        var entries = try versions.map { (version) throws(KeyspaceError) -> Entry in
            let value = try history.value(of: version)
            if version.value.isResident { return (version, value) }
            return (version, value[0..<min(value.count, prefixBytes)].compacted)
        }
        var failure: KeyspaceError?
        entries.sort { left, right in
            guard failure == nil else { return false }
            do throws(KeyspaceError) {
                let order = try order(left, right)
                return order == 0
                    ? left.version.key < right.version.key : isDescending == (order > 0)
            } catch {
                failure = error
                return false
            }
        }
        if let failure { throw failure }
        versions = entries.map(\.version)
    }

    private func order(_ left: Entry, _ right: Entry) throws(KeyspaceError) -> Int {
        let shared = 0..<min(left.prefix.count, right.prefix.count)
        let order = left.prefix[shared].order(against: right.prefix[shared])
        return order != 0 ? order : try value(of: left).order(against: value(of: right))
    }

    private func value(of entry: Entry) throws(KeyspaceError) -> ByteSlice {
        let isWhole = entry.prefix.count == entry.version.value.byteCount
        return isWhole ? entry.prefix : try history.value(of: entry.version)
    }
}
