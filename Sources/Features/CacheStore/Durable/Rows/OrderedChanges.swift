internal import MartletKeyspace
internal import MartletModel

/// A private copy of a partition's rows, in which a round's changes can be counted and found by rank.
///
/// Changing the copy duplicates nodes of its tree, which takes longer than the rest of a command. So changes wait
/// in *groups*, one for each collection and each other tag, until a query concerns their group.
final class OrderedChanges {
    private(set) var table: RowTable

    /// The number of changes that were added.
    private(set) var count = 0
    private var waiting: [ByteSlice: [RowWrites.Change]] = [:]

    /// The group that `apply` has last emptied, unless it has had a change since.
    private var current: ByteSlice?

    init(_ base: RowTable) { table = base }

    func add(_ key: ByteSlice, _ value: ByteSlice?) {
        waiting[Self.group(of: key), default: []].append((key, value))
        (count, current) = (count + 1, nil)
    }

    /// Applies the changes of a key's group.
    func apply(around key: ByteSlice) {
        let group = Self.group(of: key)
        guard exchange(&current, with: group) != group else { return }
        for (key, value) in waiting.removeValue(forKey: group) ?? [] { table.set(key, to: value) }
    }

    /// The tag, and for an element also the two varints of its collection's ID.
    private static func group(of key: ByteSlice) -> ByteSlice {
        let end = key.withSpan { bytes in
            var end = min(1, bytes.count)
            var varints = end == 1 && bytes[0] == RowTag.element.rawValue ? 2 : 0
            while varints > 0, end < bytes.count {
                if bytes[end] < 0x80 { varints -= 1 }
                end += 1
            }
            return end
        }
        return key[0..<end]
    }
}
