internal import MartletModel
internal import MartletStorage

/// The reads of batches that are in progress, so that consumers at the same offset share one.
///
/// Nothing is kept once a read has ended: a later consumer finds the bytes in the page cache, and has
/// them verified again.
struct SharedReads {
    private struct Start: Hashable {
        let group: GroupID
        let offset: Offset

        init(of read: RecordRead) { (group, offset) = (read.group, read.query.start) }
    }

    private var running: [Start: (read: RecordRead, joined: [RecordRead])] = [:]

    /// Returns true if a read in progress will answer `read` too; otherwise the caller must start it.
    mutating func join(_ read: RecordRead) -> Bool {
        guard case .batches = read.query else { return false }
        let start = Start(of: read)
        guard let first = running[start]?.read else {
            running[start] = (read, [])
            return false
        }
        guard first.answers(read) else { return false }
        running[start]?.joined.append(read)
        return true
    }

    /// Returns the reads that joined one that has ended.
    mutating func finish(_ read: RecordRead) -> [RecordRead] {
        let start = Start(of: read)
        guard let (first, joined) = running[start], first.waiter == read.waiter,
            first.query == read.query, first.segments == read.segments
        else { return [] }
        running[start] = nil
        return joined
    }
}

extension RecordRead {
    /// Whether the result is valid for a read from the same offset, whose end may have advanced since.
    fileprivate func answers(_ later: RecordRead) -> Bool {
        guard case .batches(let own) = query, case .batches(let other) = later.query else {
            return false
        }
        return own.bytesMax == other.bytesMax && own.form == other.form && own.end <= other.end
            && (own.mayExceed || !other.mayExceed) && segments == later.segments
    }
}
