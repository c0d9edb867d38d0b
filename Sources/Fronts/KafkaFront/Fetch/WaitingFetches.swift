internal import MartletModel

/// An index of waiting fetches by partition, by connection and by deadline.
///
/// Fetches are identified by numbers that increase with their arrival.
struct WaitingFetches {
    private struct Entry {
        let connection: UInt64
        let groups: [GroupID]
        var millisecond: UInt64
    }

    private var entriesByID: [UInt64: Entry] = [:]
    private var byGroup: [GroupID: [UInt64]] = [:]
    private var byConnection: [UInt64: [UInt64]] = [:]

    /// A bucket per millisecond makes insertion and removal O(1), however many fetches wait.
    private var byDeadline: [UInt64: Set<UInt64>] = [:]

    /// No bucket is earlier than this.
    private var currentMillisecond: UInt64 = 0

    mutating func insert(_ id: UInt64, connection: UInt64, groups: [GroupID], deadline: Instant) {
        precondition(entriesByID[id] == nil, "fetch \(id) is already waiting")
        entriesByID[id] = Entry(connection: connection, groups: groups, millisecond: 0)
        for group in groups { byGroup[group, default: []].append(id) }
        byConnection[connection, default: []].append(id)
        reschedule(id, to: deadline)
    }

    mutating func reschedule(_ id: UInt64, to deadline: Instant) {
        guard let entry = entriesByID[id] else { return }
        unschedule(id, entry)
        let millisecond = max(currentMillisecond, deadline.number / 1_000_000)
        entriesByID[id]?.millisecond = millisecond
        byDeadline[millisecond, default: []].insert(id)
    }

    mutating func remove(_ id: UInt64) {
        guard let entry = entriesByID.removeValue(forKey: id) else { return }
        for group in entry.groups { byGroup.remove(id, at: group) }
        byConnection.remove(id, at: entry.connection)
        unschedule(id, entry)
    }

    func fetches(of group: GroupID) -> [UInt64] { byGroup[group] ?? [] }

    func fetches(ofConnection connection: UInt64) -> [UInt64] { byConnection[connection] ?? [] }

    /// Returns the fetches whose deadline has passed, earliest first and each only once.
    mutating func takeOverdue(at now: Instant) -> [UInt64] {
        let end = now.number / 1_000_000
        guard end >= currentMillisecond else { return [] }
        defer { currentMillisecond = end }
        // After a pause there are more milliseconds than buckets.
        let overdue =
            end - currentMillisecond > UInt64(byDeadline.count)
            ? byDeadline.keys.filter { $0 <= end }.sorted() : Array(currentMillisecond...end)
        return overdue.flatMap { (byDeadline.removeValue(forKey: $0) ?? []).sorted() }
    }

    private mutating func unschedule(_ id: UInt64, _ entry: Entry) {
        byDeadline[entry.millisecond]?.remove(id)
        if byDeadline[entry.millisecond]?.isEmpty == true { byDeadline[entry.millisecond] = nil }
    }
}

extension Dictionary where Value == [UInt64] {
    fileprivate mutating func remove(_ id: UInt64, at key: Key) {
        self[key]?.removeAll { $0 == id }
        if self[key]?.isEmpty == true { self[key] = nil }
    }
}
