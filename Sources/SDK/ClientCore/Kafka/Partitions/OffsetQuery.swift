/// A logical position in a partition, which ListOffsets resolves.
public enum OffsetQuery: Sendable, Equatable {
    /// The log start offset.
    case start

    /// The high watermark.
    case end

    /// The last stable offset, before which no transaction is open.
    case committedEnd

    /// The first record that is still on the replicas' disks (KIP-405).
    case localStart

    /// The last record in the object store, or -1 (KIP-1005).
    case lastTiered

    /// The first record of this time or later, in milliseconds since 1970.
    case time(Int64)

    var timestamp: Int64 {
        switch self {
        case .start: -2
        case .end, .committedEnd: -1
        case .localStart: -4
        case .lastTiered: -5
        case .time(let milliseconds): milliseconds
        }
    }
}
