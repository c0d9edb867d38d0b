import Foundation
import MartletCheckers
import MartletGroups
import MartletModel
import MartletStreams
import Testing

/// Transactions through three real fronts, while links clog and leaders change by chance.
///
/// The cluster simulation has no fronts: what they remember between two messages is attacked here.
/// `STORM_SEEDS=1000` runs more.
@Suite struct TransactionStormTests {
    private static let seeds =
        ProcessInfo.processInfo.environment["STORM_SEEDS"].flatMap { UInt64($0) }
        ?? UInt64(TestSize.scaled(12))

    @Test(arguments: 1...seeds) func everyTransactionEndsAsItsProducerWasTold(seed: UInt64) throws {
        var storm = try TransactionStorm(seed: seed)
        // The next change of leaders may loosen what is stuck, so all must end between two gusts.
        for gust in 1...8 {
            try storm.rage(ticks: 30)
            let isOver = try storm.calm(ticksMax: 200)
            try #require(isOver, "a transaction hangs after gust \(gust)")
        }
        for partition in 0..<3 {
            let found = try storm.cluster.read(partition)
            for teller in storm.tellers {
                #expect(found.committed.filter { $0.hasPrefix(teller.name) } == teller.committed)
            }
        }
        #expect(storm.tellers.contains { !$0.committed.isEmpty })
    }
}

private struct TransactionStorm {
    let cluster = BrokerCluster()
    private(set) var tellers: [Teller] = []
    private let partitions: [GroupID]
    private var random: SeededNumbers

    init(seed: UInt64) throws {
        random = SeededNumbers(state: seed)
        try cluster.prepareOrders(replicas: 3)
        partitions = try (0..<3).map(cluster.group(ofPartition:))
        for (name, age) in zip(["a", "b", "c", "d"], [Transactor.Age.old, .old, .new, .new]) {
            tellers.append(try Teller(name, age, in: cluster))
        }
    }

    mutating func rage(ticks: Int) throws {
        for _ in 0..<ticks {
            strike()
            for teller in tellers where teller.isIdle { teller.begin() }
            try passTick()
        }
    }

    /// Whether the tellers end what they have begun, and every replica hears of it.
    mutating func calm(ticksMax: Int) throws -> Bool {
        cluster.unclog(losingFrames: .random(using: &random))
        for _ in 0..<ticksMax {
            try passTick()
            guard tellers.allSatisfy(\.isIdle), partitions.allSatisfy(isStable) else { continue }
            if try tellers.allSatisfy({ try $0.findsItsOffset() }) { return true }
        }
        return false
    }

    private func isStable(_ group: GroupID) -> Bool {
        let end = cluster.leader(of: group)?.owner(of: group).partition(group)?.highWatermark
        return cluster.brokers.allSatisfy {
            $0.owner(of: group).partition(group)?.lastStableOffset == end
        }
    }

    private mutating func passTick() throws {
        for teller in tellers { try teller.act(&random) }
        cluster.pass(milliseconds: 50)
    }

    private mutating func strike() {
        let brokers = cluster.brokers.shuffled(using: &random)
        switch Int.random(in: 0..<100, using: &random) {
        case ..<12: cluster.clog(from: brokers[0], to: brokers[1])
        case ..<16: cluster.unclog(losingFrames: .random(using: &random))
        case ..<40:
            let coordinators = tellers.flatMap { [$0.coordinator, $0.groupCoordinator] }
            for group in partitions + coordinators where Bool.random(using: &random) {
                cluster.appoint(brokers[0], in: group)
            }
        default: return
        }
    }
}
