internal import Synchronization

/// A thread-safe LRU cache of the indexes of sealed segments.
///
/// A consumer that is catching up reads the same segment many times.
public final class SegmentIndexCache: Sendable {
    private struct Entry {
        var path: String
        var index: SegmentIndex
    }

    /// The cached indexes, least recently used first.
    private let entries = Mutex<[Entry]>([])

    public init() {}

    func index(at path: String, of state: SegmentState) -> SegmentIndex? {
        entries.withLock { entries in
            guard let index = entries.lastIndex(where: { $0.path == path }) else { return nil }
            let entry = entries.remove(at: index)
            // A recreated partition can reuse a file name.
            guard entry.index.checksum == state.checksum else { return nil }
            entries.append(entry)
            return entry.index
        }
    }

    func insert(_ index: SegmentIndex, at path: String) {
        entries.withLock { entries in
            if entries.count >= SegmentLimits.indexesCachedMax { entries.removeFirst() }
            entries.append(Entry(path: path, index: index))
        }
    }
}
