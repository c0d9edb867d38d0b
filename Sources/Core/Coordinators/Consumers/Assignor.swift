internal import MartletBytes

/// Says which member is to have which partition; the same for the same members, whatever their order.
enum Assignor: String, CaseIterable, Sendable {
    /// Evenly, and whoever has a partition keeps it if that can be.
    case uniform

    /// Of each topic neighbouring partitions, the same of topics alike.
    case range

    init?(_ name: ByteSlice) { self.init(rawValue: name.text) }

    /// The one that most members ask for; `uniform` if none does.
    static func preferred(by claimants: [ConsumerMember]) -> Assignor {
        let votes = claimants.compactMap { $0.assignor.flatMap { Assignor($0) } }
        let forRange = votes.count { $0 == .range }
        return forRange > votes.count - forRange ? .range : .uniform
    }

    /// The targets of members that are sorted by ID, in their order, each sorted.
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

/// The `uniform` assignor at work.
///
/// What members had they keep, up to their share. What is left goes to who has least; where members
/// want different topics, partitions then move as long as that makes them more even.
struct UniformAssignment {
    private(set) var targets: [[TopicPartition]]
    private let claimants: [ConsumerMember]
    private let takersByTopic: [ByteSlice: [Int]]
    private let idsWanted: [Set<ByteSlice>]

    /// Whether all members want the same, and shares are so many each.
    private let isAlike: Bool

    init(_ claimants: [ConsumerMember], _ topics: [CatalogTopic]) {
        self.claimants = claimants
        let wanted = claimants.map { Set($0.subscription) }
        let idsWanted = claimants.indices.map { place in
            Set(topics.filter { wanted[place].contains($0.name) }.map(\.id))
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

    /// Answers with what nobody kept, sorted.
    private mutating func keep(_ all: [TopicPartition]) -> [TopicPartition] {
        guard !claimants.isEmpty else { return [] }
        var unclaimed = Set(all)
        let share = all.count / claimants.count
        var rest = all.count % claimants.count
        for (place, member) in claimants.enumerated() {
            var kept = member.target.filter {
                unclaimed.contains($0) && idsWanted[place].contains($0.topic)
            }
            if isAlike, kept.count > share {
                let takesOneMore = rest > 0
                if takesOneMore { rest -= 1 }
                kept = Array(kept.prefix(share + (takesOneMore ? 1 : 0)))
            }
            for partition in kept { unclaimed.remove(partition) }
            targets[place] = kept
        }
        return unclaimed.sorted()
    }

    private mutating func give(_ partitions: [TopicPartition]) {
        for partition in partitions {
            if let least = least(of: partition.topic) { targets[least].append(partition) }
        }
    }

    /// Who has least of those who want the topic.
    private func least(of topic: ByteSlice) -> Int? {
        takersByTopic[topic]?.min { left, right in
            (targets[left].count, left) < (targets[right].count, right)
        }
    }

    /// A partition moves from who has two more than another who wants it, until none does.
    private mutating func level() {
        guard !isAlike else { return }
        var movesLeft = targets.reduce(0) { $0 + $1.count }
        while movesLeft > 0, let moves = levelOnce(movesMax: movesLeft) { movesLeft -= moves }
    }

    /// Goes through all partitions, those of the richest first; how many have moved, nil if none.
    ///
    /// Who has least of a topic's takers is looked for only when that one has got something: with a
    /// thousand members and ten thousand partitions it would else be the whole cost.
    private mutating func levelOnce(movesMax: Int) -> Int? {
        var poorest: [ByteSlice: (taker: Int, count: Int)] = [:]
        var moves = 0
        let order = targets.indices.sorted {
            (targets[$0].count, $1) > (targets[$1].count, $0)
        }
        for rich in order {
            var kept: [TopicPartition] = []
            for (place, partition) in targets[rich].enumerated() {
                let count = kept.count + targets[rich].count - place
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
