/// How many partitions of each topic every node leads.
///
/// A topic is *skewed* if a node's count is further from an even share than one, or a fifth of that share.
/// Exchanges for load stay within this margin, so that `LeaderBalancer` does not undo them.
final class TopicLeaders {
    struct Topic {
        /// Its indexes in `Assignment.groups`.
        let groups: Range<Int>

        /// The counts that do not make it skewed.
        fileprivate let margin: ClosedRange<Int>
        fileprivate(set) var isSkewed = false
    }

    /// The topics that have several partitions.
    private(set) var topics: [Topic] = []

    /// By group, its index in `topics`.
    private var topicIndexes: [Int?]

    /// By topic and node; it is never iterated.
    private var counts: [Int: Int] = [:]
    private let nodeCount: Int

    init(_ assignment: Assignment) {
        nodeCount = assignment.holds.count
        topicIndexes = Array(repeating: nil, count: assignment.groups.count)
        for groups in assignment.topics where groups.count > 1 {
            let (index, rule) = (topics.count, assignment.groups[groups.lowerBound].rule)
            for group in groups {
                topicIndexes[group] = index
                guard let leader = assignment.groups[group].nodes.first else { continue }
                counts[index * nodeCount + leader, default: 0] += 1
            }
            let nodes = assignment.availableNodes.filter { assignment.canLead($0, rule) }
            let (share, rest) = groups.count.quotientAndRemainder(dividingBy: max(1, nodes.count))
            let slack = max(1, share / 5)
            var topic = Topic(groups: groups, margin: share - slack...share + rest.signum() + slack)
            topic.isSkewed = nodes.contains { !topic.margin.contains(count(index, $0)) }
            topics.append(topic)
        }
    }

    /// How many more partitions of the group's topic `source` leads than `target`; `source` leads the group.
    func lead(of source: Int, over target: Int, inTopicOf group: Int) -> Int {
        topicIndexes[group].map { count($0, source) - count($0, target) } ?? 1
    }

    func areInOneTopic(_ group: Int, _ other: Int) -> Bool {
        topicIndexes[group] != nil && topicIndexes[group] == topicIndexes[other]
    }

    /// Whether the group's topic is not skewed, and would not be after this transfer of leadership.
    func tolerates(_ group: Int, from source: Int, to target: Int) -> Bool {
        guard let index = topicIndexes[group] else { return true }
        let topic = topics[index]
        return !topic.isSkewed && topic.margin.contains(count(index, source) - 1)
            && topic.margin.contains(count(index, target) + 1)
    }

    /// Counts a transfer of leadership; `isSkewed` keeps its value.
    func transfer(_ group: Int, from source: Int, to target: Int) {
        guard let index = topicIndexes[group] else { return }
        counts[index * nodeCount + source, default: 0] -= 1
        counts[index * nodeCount + target, default: 0] += 1
    }

    private func count(_ topic: Int, _ node: Int) -> Int { counts[topic * nodeCount + node] ?? 0 }
}
