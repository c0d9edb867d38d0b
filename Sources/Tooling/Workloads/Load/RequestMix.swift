internal import MartletClientCore

/// Draws a workload's requests, the same ones for the same seed.
struct RequestMix {
    struct Request: Sendable, Equatable {
        var operation: Workload.Operation

        /// An index into the workload's topics; zero for operations on keys.
        var topic = 0

        /// The number of the key or partition.
        var item: Int
        var valueBytes: Int

        /// Counts the requests from zero.
        var number: Int

        /// When the request is meant to start.
        var intended: UInt64
    }

    private let workload: Workload
    private let operations = Workload.Operation.allCases
    private let shares: [Double]
    private let topicShares: [Double]
    private var keys: DistributionSampler
    private var partitions: [DistributionSampler]
    private var random: SeededRandom
    private var number = 0

    init(_ workload: Workload, share: LoadLoop.Share) {
        self.workload = workload
        shares = operations.map { workload.share(of: $0) }
        topicShares = workload.topics.map { workload.share(of: $0) / workload.share(of: .produce) }
        keys = DistributionSampler(
            workload.keys.distribution,
            count: workload.keys.count,
            share: share
        )
        partitions = workload.topics.map {
            DistributionSampler($0.distribution, count: $0.partitions)
        }
        random = SeededRandom(seed: share.seed(of: workload))
    }

    mutating func next(intended: UInt64) -> Request {
        defer { number += 1 }
        let operation = operations[Self.pick(shares, random.fraction())]
        guard operation == .produce else {
            return Request(
                operation: operation,
                item: keys.next(using: &random),
                valueBytes: Int.random(in: workload.keys.valueBytes, using: &random),
                number: number,
                intended: intended
            )
        }
        let topic = Self.pick(topicShares, random.fraction())
        return Request(
            operation: operation,
            topic: topic,
            item: partitions[topic].next(using: &random),
            valueBytes: Int.random(in: workload.topics[topic].valueBytes, using: &random),
            number: number,
            intended: intended
        )
    }

    private static func pick(_ shares: [Double], _ fraction: Double) -> Int {
        var rest = fraction
        for (index, share) in shares.enumerated() {
            if rest < share { return index }
            rest -= share
        }
        // Rounding left the sum just below 1.
        return shares.lastIndex { $0 > 0 } ?? 0
    }
}
