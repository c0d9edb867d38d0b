internal import HTTPTypes
internal import MartletCacheFront
internal import MartletModel

/// Splits and merges a durable prefix through the admin API, while its clients run and its nodes fail.
final class DurableSplits: SimulationComponent {
    private static let timeoutNanoseconds: UInt64 = 3_000_000_000

    let context: SimulationContext
    private let cluster: Cluster
    private var random: SeededGenerator

    /// By node index, the admin API of the latest process.
    var ports: [Int: SimulatedHTTP] = [:]
    private(set) var hasSucceeded: Bool = false

    init(_ host: NodeHost) {
        (context, cluster) = (host.context, host.cluster)
        random = SeededGenerator(seed: context.options.seed, subsystem: "durable splits")
    }

    /// After the faults, it goes on only until one change has succeeded.
    func change(_ prefix: String, from former: Int) {
        guard isFaulty || !hasSucceeded else { return }
        let count: Int = random.pick((1...4).filter { $0 != former })
        let next = { [self] (current: Int) in
            schedule(after: random.heavyTailed(300_000_000)) { self.change(prefix, from: current) }
        }
        guard let node = cluster.reachableNodes.randomElement(using: &random),
            let port = ports[node.index]
        else { return next(former) }
        log("node \(node.id) is asked for \(count) partitions")
        let rule: JSONValue = ["mode": "durable", "partitions": .integer(Int64(count))]
        port.send(
            .put,
            "/api/v1/cache/prefix?prefix=\(prefix)",
            body: rule,
            timeout: Self.timeoutNanoseconds
        ) { [self] in
            guard $0?.status == 200 else { return next(former) }
            hasSucceeded = true
            mark(.durablePrefixSplit)
            next(count)
        }
    }
}
