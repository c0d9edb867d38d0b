internal import MartletModel

/// Indexes audiences by watched key.
///
/// Single keys use a dictionary, which is never iterated, and ranges use an interval tree.
struct WatchAudiences: Sendable {
    typealias Match = (audience: Int, event: WatchEvent)

    var slots = WatchSlots<WatchAudience>()
    private var byKey: [WatchAudience.Key: Int] = [:]
    private var singles: [ByteSlice: [Int]] = [:]
    private var ranges = WatchRangeTree()

    /// Audiences with pending events, in the order of their first.
    private var touched: [Int] = []

    /// The largest pending size of any audience.
    private(set) var largestPendingBytes = 0

    /// A scratch buffer for `match`.
    private var found: [Int] = []

    var isEmpty: Bool { slots.count == 0 }

    /// Adds a watch and returns its audience's slot and its index there.
    mutating func join(_ key: WatchAudience.Key, _ member: Int) -> (audience: Int, place: Int) {
        let audience = byKey[key] ?? open(key)
        let place = slots.elements[audience]?.members.count ?? 0
        slots.elements[audience]?.members.append(member)
        return (audience, place)
    }

    /// Removes a member by swapping in the last, and returns the moved watch, if any.
    mutating func leave(_ audience: Int, place: Int) -> Int? {
        guard let count = slots.elements[audience]?.members.count,
            let last = slots.elements[audience]?.members.popLast()
        else { return nil }
        if count == 1 { close(audience) }
        guard place < count - 1 else { return nil }
        slots.elements[audience]?.members[place] = last
        return last
    }

    /// Replaces `matches` with a revision's events, once for each audience that receives them.
    mutating func match(_ change: WatchChange, in keyspace: Keyspace, into matches: inout [Match]) {
        matches.removeAll(keepingCapacity: true)
        for event in change.events {
            let key = event.version.key
            found.removeAll(keepingCapacity: true)
            if let audiences = singles[key] { found += audiences }
            ranges.find(key, into: &found)
            var full = event
            for audience in found {
                guard let options = slots.elements[audience]?.key.options,
                    options.lets(event.type)
                else { continue }
                let wantsPrevious = options.contains(.previousValues)
                if wantsPrevious { full.previous = keyspace.version(before: full) }
                matches.append((audience, wantsPrevious ? full : event))
            }
        }
    }

    /// Returns and clears the list of audiences with pending events.
    mutating func takeTouched() -> [Int] {
        largestPendingBytes = 0
        defer { touched.removeAll(keepingCapacity: true) }
        return touched
    }

    /// Removes and returns the pending events and their first revision.
    mutating func takePending(_ audience: Int) -> (events: [Event], from: Revision) {
        slots.elements[audience]?.takePending() ?? ([], .zero)
    }

    /// Queues an event, unless the audience has lost its last member.
    mutating func append(_ event: WatchEvent, to audience: Int) {
        if slots.elements[audience]?.pending.isEmpty == true { touched.append(audience) }
        let bytes = slots.elements[audience]?.append(event) ?? 0
        largestPendingBytes = max(largestPendingBytes, bytes)
    }

    private mutating func open(_ key: WatchAudience.Key) -> Int {
        let audience = slots.insert(WatchAudience(key: key))
        byKey[key] = audience
        switch key.range.upper {
        case .single:
            singles[key.range.lower, default: []].append(audience)
        case .below(let upper):
            ranges.insert(audience, lower: key.range.lower, upper: upper)
        case .none:
            ranges.insert(audience, lower: key.range.lower, upper: nil)
        }
        return audience
    }

    private mutating func close(_ audience: Int) {
        guard let key = slots.elements[audience]?.key else { return }
        slots.remove(audience)
        byKey[key] = nil
        switch key.range.upper {
        case .single:
            singles[key.range.lower]?.removeAll { $0 == audience }
            if singles[key.range.lower]?.isEmpty == true { singles[key.range.lower] = nil }
        case .below(let upper):
            ranges.remove(audience, lower: key.range.lower, upper: upper)
        case .none:
            ranges.remove(audience, lower: key.range.lower, upper: nil)
        }
    }
}
