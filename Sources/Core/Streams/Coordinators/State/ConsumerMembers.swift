internal import MartletModel

/// The members of a consumer group by ID, with totals of their memory and subscriptions.
///
/// A heartbeat needs these totals, and would otherwise visit every member.
struct ConsumerMembers: Sendable, Equatable {
    private(set) var byID: [ByteSlice: ConsumerMember] = [:]
    private(set) var footprint = 0

    /// The bytes of the topic names in all subscriptions.
    private(set) var subscriptionBytes = 0
    private var topicCounts: [ByteSlice: Int] = [:]
    private var patternCounts: [ByteSlice: Int] = [:]

    var count: Int { byID.count }
    var isEmpty: Bool { byID.isEmpty }

    /// The topics that some member names, sorted.
    var topicNames: [ByteSlice] { topicCounts.keys.sorted() }

    /// The distinct patterns, sorted.
    var topicPatterns: [ByteSlice] { patternCounts.keys.sorted() }

    subscript(id: ByteSlice) -> ConsumerMember? {
        get { byID[id] }
        set {
            let former = byID[id]
            byID[id] = newValue
            if let former { footprint -= Footprint.of(former) }
            if let newValue { footprint += Footprint.of(newValue) }
            guard
                former?.subscription != newValue?.subscription
                    || former?.pattern != newValue?.pattern
            else { return }
            if let former { tally(former, by: -1) }
            if let newValue { tally(newValue, by: 1) }
        }
    }

    private mutating func tally(_ member: ConsumerMember, by change: Int) {
        func add(_ name: ByteSlice, to counts: inout [ByteSlice: Int]) {
            let count = counts[name, default: 0] + change
            counts[name] = count == 0 ? nil : count
        }
        subscriptionBytes += change * member.subscription.byteCount
        for name in member.subscription { add(name, to: &topicCounts) }
        if let pattern = member.pattern { add(pattern, to: &patternCounts) }
    }
}
