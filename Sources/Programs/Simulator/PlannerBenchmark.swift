import MartletController
import MartletModel

/// Measures the planner's time, and the size and evenness of its plans, at the cluster's partition limit.
struct PlannerBenchmark {
    private static let topicCount = 2_000
    private static let partitionsPerTopic = 100
    private static let rackCount = 5

    private var controller = Controller()

    static func run() {
        var benchmark = PlannerBenchmark(nodes: 1...90)
        benchmark.measure("90 nodes, nothing to do")
        benchmark.add(91...100)
        benchmark.measure("10 new nodes")
        var full = PlannerBenchmark(nodes: 1...100)
        full.measure("100 nodes, nothing to do")
        full.measure("1 dead node", dead: [NodeID(1)])
        full.measure(
            "1 dead rack of 5",
            dead: stride(from: 1, through: 100, by: rackCount).map { NodeID(UInt64($0)) }
        )
    }

    private init(nodes: ClosedRange<UInt64>) {
        _ = controller.apply(.membersFounded([MemberRecord(id: NodeID(1), peerURLs: [])]))
        add(nodes)
        for number in 0..<Self.topicCount {
            let topic = TopicCreation(
                name: "topic-\(number)",
                id: TopicID(high: 1, low: UInt64(number)),
                partitionCount: Self.partitionsPerTopic,
                replicationFactor: 3
            )
            _ = controller.apply(.topicCreated(topic))
        }
    }

    private mutating func add(_ nodes: ClosedRange<UInt64>) {
        for number in nodes {
            let id = NodeID(number)
            var record = NodeRecord(id: id, name: "n\(number)", peerAddress: "", clientURLs: [])
            record.kafkaAddress = "n\(number):9092"
            record.rack = "rack-\(number % UInt64(Self.rackCount))"
            _ = controller.apply(.memberAdded(MemberRecord(id: id, peerURLs: [])))
            _ = controller.apply(.nodeRegistered(record))
            _ = controller.apply(.nodeLocated(id, region: ""))
        }
    }

    private mutating func measure(_ name: String, dead: [NodeID] = []) {
        let image = controller.image
        var plan = PlacementPlan()
        let time = ContinuousClock().measure {
            plan = PlacementPlanner.plan(image, ClusterObservations(down: dead, dead: dead))
        }
        let targets = Dictionary(
            uniqueKeysWithValues: plan.moves.map { ($0.move.group, $0.move.to) }
        )
        let live = image.votingMembers.filter { !dead.contains($0) }
        let before = image.placedGroups.map(\.replicas)
        let after = image.placedGroups.map { targets[$0.group] ?? $0.replicas }
        let even = before.joined().count / live.count
        let minimum = Self.counts(before, on: live).reduce(0) { $0 + max(0, even - $1) }
        let copies = plan.moves.reduce(0) { $0 + $1.move.arriving.count }
        print(
            "\(name): \(Int(time / .milliseconds(1))) ms, \(copies) copies (\(minimum) for even counts), "
                + "replicas \(Self.range(Self.counts(after, on: live))), "
                + "leaders \(Self.range(Self.counts(after.map { [$0[0]] }, on: live)))"
        )
    }

    private static func counts(_ groups: [[NodeID]], on nodes: [NodeID]) -> [Int] {
        var counts: [NodeID: Int] = [:]
        for node in groups.joined() { counts[node, default: 0] += 1 }
        return nodes.map { counts[$0] ?? 0 }
    }

    private static func range(_ counts: [Int]) -> String {
        "\(counts.min() ?? 0)-\(counts.max() ?? 0)"
    }
}
