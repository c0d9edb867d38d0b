/// The `cooperative-sticky` strategy (KIP-54, KIP-429).
///
/// A partition is never given to one member while another still claims it. It is left out instead,
/// so that its owner revokes it and rejoins, and the following rebalance assigns it.
struct StickyAssignor {
    /// The partitions of each member, by index; those that a member already owns come first.
    private(set) var shares: [[TopicPartition]]

    private let members: [MemberSubscription]

    init(_ topics: [SubscribedTopic], _ members: [MemberSubscription]) {
        self.members = members
        shares = Array(repeating: [], count: members.count)
        var claimants: [TopicPartition: [Int]] = [:]
        for (index, member) in members.enumerated() {
            for partition in member.owned { claimants[partition, default: []].append(index) }
        }
        let owners = claimants.compactMapValues { Self.owner(among: $0, members) }
        var unowned: [(partition: TopicPartition, subscribers: [Int])] = []
        // Topics with few subscribers leave the least choice, so they are placed first.
        for topic in topics.sorted(by: { $0.subscribers.count < $1.subscribers.count }) {
            for partition in topic.partitions {
                if let owner = owners[partition], topic.subscribers.contains(owner) {
                    shares[owner].append(partition)
                } else {
                    unowned.append((partition, topic.subscribers))
                }
            }
        }
        for (partition, subscribers) in unowned {
            let member = subscribers.min { shares[$0].count < shares[$1].count } ?? 0
            shares[member].append(partition)
        }
        while moveOnePartition() {}
        for member in shares.indices {
            shares[member].removeAll { claimants[$0] != nil && owners[$0] != member }
        }
    }

    /// The claimant with the latest generation; nil if there is a tie.
    private static func owner(among claimants: [Int], _ members: [MemberSubscription]) -> Int? {
        let latest = claimants.map { members[$0].generation }.max()
        let current = claimants.filter { members[$0].generation == latest }
        return current.count == 1 ? current.first : nil
    }

    /// Moves a partition to a member that has at least two fewer; false if no such move exists.
    private mutating func moveOnePartition() -> Bool {
        let byLoad = shares.indices.sorted { shares[$0].count < shares[$1].count }
        for giver in byLoad.reversed() {
            for taker in byLoad {
                guard shares[taker].count + 2 <= shares[giver].count else { break }
                let topics = members[taker].topics
                guard let index = shares[giver].lastIndex(where: { topics.contains($0.topic) })
                else { continue }
                let partition = shares[giver].remove(at: index)
                shares[taker].append(partition)
                return true
            }
        }
        return false
    }
}
