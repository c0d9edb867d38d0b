/// What a consumer knows about one of its partitions.
struct PartitionState: Sendable {
    /// A position that a broker has yet to resolve to an offset.
    enum Lookup: Sendable, Equatable {
        /// The group's committed offset.
        case committed
        case earliest
        case latest

        /// The first record at or after this time in milliseconds, or else the end.
        case timestamp(Int64)

        /// This offset, limited first to the start of the log and then, by `notAfterEnd`, to its end.
        case nearest(Int64)
        case notAfterEnd(Int64)
    }

    /// The offsets after the last record that was processed, returned and fetched, in that order.
    struct Progress: Sendable, Equatable {
        var processed: Int64
        var returned: Int64
        var fetched: Int64
    }

    enum Position: Sendable, Equatable {
        case unknown(Lookup)
        case known(Progress)

        static func at(_ offset: Int64) -> Position {
            .known(Progress(processed: offset, returned: offset, fetched: offset))
        }
    }

    var position: Position

    /// Changes whenever the position jumps, which invalidates earlier fetches and their records.
    var epoch: Int

    /// The value of `processed` at the last commit.
    var committed: Int64?

    /// The first offset that was consumed, to which a rewind returns if nothing was committed.
    var origin: Int64?

    /// The high watermark, or the last stable offset with `readCommitted`, as of the last fetch.
    var endOffset: Int64?

    /// The next offset to return when the position was found out of range, until the next seek.
    var lostOffset: Int64?

    var leader: Int32?
    var isPaused = false

    var progress: Progress? {
        guard case .known(let progress) = position else { return nil }
        return progress
    }

    var lookup: Lookup? {
        guard case .unknown(let lookup) = position else { return nil }
        return lookup
    }
}
