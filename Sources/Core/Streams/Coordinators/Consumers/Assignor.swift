internal import MartletModel

/// A server-side partition assignor (KIP-848), deterministic for a given set of members.
enum Assignor: String, CaseIterable, Sendable {
    /// Balances partitions evenly and keeps existing assignments where possible.
    case uniform

    /// Assigns contiguous ranges, so that co-partitioned topics are assigned alike.
    case range

    init?(_ name: ByteSlice) { self.init(rawValue: name.text) }

    /// Returns the assignor that most members request; `uniform` wins ties.
    static func preferred(by claimants: [ConsumerMember]) -> Assignor {
        let votes = claimants.compactMap { $0.assignor.flatMap { Assignor($0) } }
        let forRange = votes.count { $0 == .range }
        return forRange > votes.count - forRange ? .range : .uniform
    }

    /// Returns each member's sorted target assignment; `claimants` must be sorted by ID.
    func targets(for claimants: [ConsumerMember], of topics: [CatalogTopic]) -> [[TopicPartition]] {
        switch self {
        case .uniform: UniformAssignment(claimants, topics).targets
        case .range: Self.ranges(for: claimants, of: topics)
        }
    }

    private static func ranges(
        for claimants: [ConsumerMember],
        of topics: [CatalogTopic]
    ) -> [[TopicPartition]] {
        var targets = claimants.map { _ in [TopicPartition]() }
        let wanted = claimants.map { Set($0.subscription) }
        for topic in topics {
            let takers = claimants.indices.filter { wanted[$0].contains(topic.name) }
            guard !takers.isEmpty else { continue }
            let count = Int(topic.partitionCount)
            let (share, rest) = (count / takers.count, count % takers.count)
            var next = 0
            for (order, taker) in takers.enumerated() {
                let end = next + share + (order < rest ? 1 : 0)
                targets[taker] += (next..<end).map {
                    TopicPartition(topic: topic.id, partition: Int32($0))
                }
                next = end
            }
        }
        return targets.map { $0.sorted() }
    }
}

/// One run of the `uniform` assignor.
///
/// Members keep their partitions up to their quota, and the rest go to the least loaded members. If
/// subscriptions differ, partitions then move while that improves the balance.
struct UniformAssignment {
    private(set) var targets: [[TopicPartition]]
    private let claimants: [ConsumerMember]
    private let takersByTopic: [ByteSlice: [Int]]
    private let idsWanted: [Set<ByteSlice>]

    /// Whether all subscriptions are equal, so that one quota applies.
    private let isAlike: Bool

    init(_ claimants: [ConsumerMember], _ topics: [CatalogTopic]) {
        self.claimants = claimants
        let wanted = claimants.map { Set($0.subscription) }
        let idsWanted = claimants.indices.map { index in
            Set(topics.filter { wanted[index].contains($0.name) }.map(\.id))
        }
        self.idsWanted = idsWanted
        isAlike = idsWanted.dropFirst().allSatisfy { $0 == idsWanted.first }
        var takersOf: [ByteSlice: [Int]] = [:]
        for topic in topics {
            takersOf[topic.id] = claimants.indices.filter { wanted[$0].contains(topic.name) }
        }
        takersByTopic = takersOf
        targets = claimants.map { _ in [] }
        let all = topics.filter { takersOf[$0.id]?.isEmpty == false }.flatMap { topic in
            (0..<max(topic.partitionCount, 0)).map {
                TopicPartition(topic: topic.id, partition: $0)
            }
        }
        let free = keep(all)
        give(free)
        level()
        targets = targets.map { $0.sorted() }
    }

    /// Retains existing assignments and returns the unassigned partitions, sorted.
    private mutating func keep(_ all: [TopicPartition]) -> [TopicPartition] {
        guard !claimants.isEmpty else { return [] }
        var unclaimed = Set(all)
        let share = all.count / claimants.count
        var rest = all.count % claimants.count
        for (index, member) in claimants.enumerated() {
            var kept = member.target.filter {
                unclaimed.contains($0) && idsWanted[index].contains($0.topic)
            }
            if isAlike, kept.count > share {
                let takesOneMore = rest > 0
                if takesOneMore { rest -= 1 }
                kept = Array(kept.prefix(share + (takesOneMore ? 1 : 0)))
            }
            for partition in kept { unclaimed.remove(partition) }
            targets[index] = kept
        }
        return unclaimed.sorted()
    }

    private mutating func give(_ partitions: [TopicPartition]) {
        for partition in partitions {
            if let least = least(of: partition.topic) { targets[least].append(partition) }
        }
    }

    /// Returns the index of the topic's least loaded subscriber.
    private func least(of topic: ByteSlice) -> Int? {
        takersByTopic[topic]?.min { left, right in
            (targets[left].count, left) < (targets[right].count, right)
        }
    }

    /// Moves partitions to subscribers that have at least two fewer than the current owner.
    private mutating func level() {
        guard !isAlike else { return }
        var movesLeft = targets.reduce(0) { $0 + $1.count }
        while movesLeft > 0, let moves = levelOnce(movesMax: movesLeft) { movesLeft -= moves }
    }

    /// Runs one balancing pass, most loaded member first; returns the move count, or nil for none.
    ///
    /// Each topic's least loaded subscriber is cached, because that search would dominate in large
    /// groups.
    private mutating func levelOnce(movesMax: Int) -> Int? {
        var poorest: [ByteSlice: (taker: Int, count: Int)] = [:]
        var moves = 0
        let order = targets.indices.sorted {
            (targets[$0].count, $1) > (targets[$1].count, $0)
        }
        for rich in order {
            var kept: [TopicPartition] = []
            for (index, partition) in targets[rich].enumerated() {
                let count = kept.count + targets[rich].count - index
                var least = poorest[partition.topic]
                if least.map({ targets[$0.taker].count != $0.count }) ?? true {
                    least = self.least(of: partition.topic).map { ($0, targets[$0].count) }
                    poorest[partition.topic] = least
                }
                guard let least, least.taker != rich, least.count + 1 < count, moves < movesMax
                else {
                    kept.append(partition)
                    continue
                }
                targets[least.taker].append(partition)
                moves += 1
            }
            targets[rich] = kept
        }
        return moves > 0 ? moves : nil
    }
}
