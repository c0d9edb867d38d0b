internal import Synchronization

/// The indexes of sealed segments that were read last, for all who read on their own threads.
///
/// A consumer that catches up asks for the next piece of the same segment a thousand times.
public final class SegmentIndexCache: Sendable {
    private struct Entry {
        var path: String
        var index: SegmentIndex
    }

    /// The one used last is at the end.
    private let entries = Mutex<[Entry]>([])

    public init() {}

    func index(at path: String, of state: SegmentState) -> SegmentIndex? {
        entries.withLock { entries in
            guard let place = entries.lastIndex(where: { $0.path == path }) else { return nil }
            let entry = entries.remove(at: place)
            // A partition that is had anew may use a name again.
            guard entry.index.checksum == state.checksum else { return nil }
            entries.append(entry)
            return entry.index
        }
    }

    func insert(_ index: SegmentIndex, at path: String) {
        entries.withLock { entries in
            if entries.count >= Limits.indexesCachedMax { entries.removeFirst() }
            entries.append(Entry(path: path, index: index))
        }
    }
}
