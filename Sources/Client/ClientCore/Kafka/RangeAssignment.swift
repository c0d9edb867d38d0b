internal import MartletBytes

/// Who reads which partitions: Kafka's `range`, which a group's leader works out for all members.
///
/// Of each topic every member that wants it has a run of partitions, in the order of the members'
/// names; the first have one more where they do not divide.
struct RangeAssignment {
    struct Member {
        var id: ByteSlice
        var topics: [ByteSlice]
    }

    /// By member, in the order given: each topic with its partitions.
    static func of(
        _ members: [Member],
        _ partitionCounts: [ByteSlice: Int]
    ) -> [[(topic: ByteSlice, partitions: [Int32])]] {
        var shares = [[(topic: ByteSlice, partitions: [Int32])]](
            repeating: [],
            count: members.count
        )
        for (topic, count) in partitionCounts.sorted(by: { $0.key < $1.key }) {
            let wanting = members.indices.filter { members[$0].topics.contains(topic) }
                .sorted { members[$0].id < members[$1].id }
            var next = 0
            for (place, member) in wanting.enumerated() {
                let share = count / wanting.count + (place < count % wanting.count ? 1 : 0)
                guard share > 0 else { continue }
                shares[member].append((topic, (next..<next + share).map { Int32($0) }))
                next += share
            }
        }
        return shares
    }
}
