internal import MartletKeyspace
public import MartletModel

/// What a mirror can learn of a partition's past, although no former revision can be read (docs/design/durable.md).
///
/// An *epoch* is an unbroken run of one leader's writes. Two partitions that are in the same epoch at some
/// revision have the same history up to it, which equal revisions do not prove after a restore or a rollback.
public struct HistoryRows: Sendable {
    /// Bounds the changes of leader after which a copy can still be recognized.
    private static let epochsMax: Int = 64

    /// The rows of the latest epochs, oldest first.
    public static var epochKeys: Range<ByteSlice> { RowTag.epoch.keys }

    /// Whether the writes that this value has seen are in an epoch of their own.
    private var hasEpoch: Bool = false

    /// Adds the rows for a round's other changes; `isQuiet` if no client can see those.
    mutating func record(in rows: RowSet, isQuiet: Bool, random: UInt64) {
        guard rows.changeCount > 0 else { return }
        if !hasEpoch { Self.beginEpoch(random, in: rows) }
        hasEpoch = true
        guard isQuiet else { return }
        let key: ByteSlice = RowTag.quiet.key(.empty)
        let former: Row? = rows.base.row(key)
        let start: ByteSlice? = former?.revision == rows.base.revision ? former?.residentValue : nil
        rows.setUnchecked(key, to: start ?? ByteSlice { $0.bigEndian(rows.base.revision.number) })
    }

    private static func beginEpoch(_ id: UInt64, in rows: RowSet) {
        let base: RowTable = rows.base
        let ranks: Range<Int> =
            base.rank(of: epochKeys.lowerBound)..<base.rank(of: epochKeys.upperBound)
        for row in base.rows(at: ranks.dropLast(epochsMax - 1)) {
            rows.setUnchecked(row.key, to: nil)
        }
        let name = ByteSlice {
            $0.bigEndian(base.revision.next.number)
            $0.bigEndian(id)
        }
        rows.setUnchecked(RowTag.epoch.key(name), to: .empty)
    }
}
