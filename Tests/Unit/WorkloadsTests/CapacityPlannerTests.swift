import MartletNodeSettings
import Testing

@testable import MartletWorkloads

struct CapacityPlannerTests {
    private static func puts(_ rate: Double, _ more: String = "") throws -> Workload {
        let text = "rate: \(rate)\noperations: {put: 1}\n" + more
        return try WorkloadFile.parse(text, file: "w.yaml")
    }

    private static func topic(_ rate: Double, _ fields: String) throws -> Workload {
        let text = "rate: \(rate)\noperations: {produce: 1}\ntopics: [{name: t, \(fields)}]"
        return try WorkloadFile.parse(text, file: "w.yaml")
    }

    /// Three nodes whose journals sync every millisecond, at `syncCost` seconds of CPU each.
    private static func measure(_ workload: Workload, syncCost: Double = 280e-6) -> BenchResult {
        let traffic = NodeTraffic(workload, rate: workload.meanRate, on: Topology(nodes: 3), .mean)
        let syncs = traffic.entries / (1 + traffic.entries * 0.001)
        let perSecond: [NodeUsage.Quantity: Double] = [
            .cpuSeconds: 0.01 + syncs * syncCost + traffic.entries * 9e-6,
            .journalSyncs: syncs, .journalSyncSeconds: syncs * 0.0005,
            .journalBytes: traffic.journalBytes + 200 * syncs,
            .peerReceivedBytes: traffic.peerReceived + 100 * syncs,
            .clientReceivedBytes: traffic.clientReceived, .clientSentBytes: traffic.clientSent,
        ]
        let node = NodeUsage(values: perSecond.mapValues { $0 * 60 })
        return BenchResult(
            file: "r.json",
            workload: workload,
            seconds: 60,
            nodeCount: 3,
            nodes: [node, node, node]
        )
    }

    private func plan(
        _ workload: Workload,
        from results: [BenchResult]? = nil,
        _ change: (inout PlanOptions) -> Void = { _ in }
    ) -> CapacityPlan {
        var options = PlanOptions()
        change(&options)
        return CapacityPlanner(
            workload,
            results: results ?? [Self.measure(workload)],
            options: options
        ).plan()
    }

    private func isNear(_ left: Double, _ right: Double, within part: Double = 0.01) -> Bool {
        abs(left - right) <= part * right
    }

    @Test func theMeasuredLoadIsReproduced() throws {
        let result = Self.measure(try Self.puts(2_000))
        let plan = plan(result.workload, from: [result])
        let node = plan.scenarios[0].meanNode
        #expect(isNear(3 * node.cores, result.rate(of: .cpuSeconds)))
        #expect(isNear(3 * node.journalRate, result.rate(of: .journalBytes)))
        #expect(isNear(3 * node.peerReceivedRate, result.rate(of: .peerReceivedBytes)))
        #expect(isNear(node.peerSentRate, node.peerReceivedRate))
        #expect(plan.nodes == 3 && plan.fits)
    }

    @Test func batchingLowersTheCostPerOperation() throws {
        let faster = Self.measure(try Self.puts(10_000))
        let node = plan(faster.workload, from: [Self.measure(try Self.puts(1_000))]).scenarios[0]
            .meanNode
        #expect(isNear(3 * node.cores, faster.rate(of: .cpuSeconds), within: 0.25))
        #expect(isNear(3 * node.journalRate, faster.rate(of: .journalBytes)))
    }

    @Test func aSecondRateFitsTheCostOfBatches() throws {
        let results = try [1_000, 5_000, 30_000].map {
            Self.measure(try Self.puts($0), syncCost: 50e-6)
        }
        func error(_ known: [BenchResult]) -> Double {
            let cores = plan(results[2].workload, from: known).scenarios[0].meanNode.cores
            return abs(3 * cores / results[2].rate(of: .cpuSeconds) - 1)
        }
        #expect(error([results[1]]) > 0.3)
        #expect(error([results[0], results[1]]) < 0.15)
    }

    @Test func aSecondRateShowsThatNodesBatchEarlier() throws {
        let results = try [100.0, 300, 750].map { rate in
            var result = Self.measure(try Self.puts(rate))
            let cores = 0.01 + rate / (1 + rate * 0.008) * 400e-6 + rate * 12e-6
            for index in result.nodes.indices {
                result.nodes[index].values[.cpuSeconds] = 60 * cores
            }
            return result
        }
        func error(_ known: [BenchResult]) -> Double {
            let cores = plan(results[2].workload, from: known).scenarios[0].meanNode.cores
            return abs(3 * cores / results[2].rate(of: .cpuSeconds) - 1)
        }
        #expect(error([results[1]]) > 0.3)
        #expect(error([results[0], results[1]]) < 0.15)
    }

    @Test func retentionDecidesTheNodeCount() throws {
        // 10 MB/s for a week are 6 TB, and 18 TB with replicas; a node may fill 1.4 TB.
        let plan = plan(try Self.topic(1_000, "partitions: 300, value-size: 10000"))
        #expect(plan.nodes == 15)
        #expect(plan.limiting.resource == .disk)
        let stored = plan.scenarios.map {
            $0.meanNode.footprint.recordBytes * Double($0.runningNodes)
        }
        #expect(stored.allSatisfy { isNear($0, 3 * (10_070_000 * 604_800 + 300 * 0x1p30)) })
    }

    @Test func aYoungClusterStoresOnlyWhatWasWritten() throws {
        let plan = plan(try Self.topic(100, "value-size: 930, replicas: 2")) { $0.ageSeconds = 60 }
        #expect(isNear(plan.scenarios[0].meanNode.footprint.recordBytes, 100 * 1_000 * 60))
    }

    @Test func burstsAndAFailureRaiseThePeak() throws {
        var workload = try Self.topic(100, "partitions: 6, groups: 2, retention: 1h")
        workload.bursts = .init(rate: 1_000, period: 10, length: 1)
        let plan = plan(workload)
        let sent = plan.scenarios.map(\.busiestNode.clientSentRate)
        #expect(isNear(sent[1] / sent[0], 1_000 / 190))
        #expect(isNear(sent[3] / sent[1], 1.5))
        let network = try #require(plan.requirements.first { $0.resource == .network })
        #expect(
            isNear(network.provision * 0.7, sent[3] + plan.scenarios[3].busiestNode.peerSentRate)
        )
    }

    @Test func moreNodesDoNotDivideAKeyspace() throws {
        let large = plan(try Self.puts(100, "keys: {count: 100_000_000}"))
        #expect(large.nodes == 3 && !large.fits && large.limiting.resource == .memory)
        #expect(large.warnings.contains { $0.contains("do not divide a keyspace") })
        #expect(large.warnings.contains { $0.contains("--quota-backend-bytes") })
        let busy = plan(try Self.puts(150_000, "keys: {history: 1s}"))
        #expect(busy.nodes == 3 && !busy.fits && busy.limiting.resource == .keyspaceCore)
    }

    @Test func largeValuesNeedQuotaAndDiskButLittleMemory() throws {
        let workload = try Self.puts(10, "keys: {count: 2_000_000, value-size: 8KiB}")
        let fitting = plan(workload) { $0.memoryBytes = 2 << 30 }
        #expect(fitting.fits)
        #expect(fitting.warnings.contains { $0.contains("--quota-backend-bytes") })
        let short = plan(workload) { $0.diskBytes = 16 << 30 }
        #expect(!short.fits && short.limiting.resource == .disk)
    }

    @Test func aHotPartitionIsLimitedToOneCore() throws {
        let fields = "partitions: 64, value-size: 10, retention: 1m, distribution: "
        #expect(plan(try Self.topic(150_000, fields + "uniform")).fits)
        let skewed = plan(try Self.topic(150_000, fields + "{type: zipfian, exponent: 3}"))
        #expect(!skewed.fits && skewed.limiting.resource == .partitionCore)
    }

    @Test func replicasMustFitInMemory() throws {
        // 4 GiB hold 131,072 replicas, but their segment indexes need more than that.
        let plan = plan(try Self.topic(10, "partitions: 100_000")) { $0.memoryBytes = 4 << 30 }
        let replicas = try #require(plan.requirements.first { $0.resource == .replicas })
        #expect(replicas.limit == 131_072)
        #expect(isNear(replicas.peak, 300_000 / Double(plan.nodes - 1)))
        #expect(plan.fits && plan.nodes > 4)
    }

    @Test func twoFailuresNeedFiveNodesAndReplicas() throws {
        let plan = plan(try Self.topic(10, "replicas: 3")) { $0.failures = 2 }
        #expect(plan.nodes == 5)
        #expect(plan.warnings == ["topic t cannot survive 2 failed nodes: that takes 5 replicas"])
    }

    @Test func differencesFromTheBenchmarkAreReported() throws {
        let results = [Self.measure(try Self.puts(100))]
        func warnings(_ workload: Workload) -> String {
            plan(workload, from: results).warnings.joined()
        }
        #expect(warnings(try Self.puts(200)) == "")
        #expect(warnings(try Self.puts(400)).contains("4 times the measured"))
        #expect(warnings(try Self.puts(100, "keys: {value-size: 2KiB}")).contains("sizes"))
        var reads = try Self.puts(100)
        reads.weights[.get] = 3
        #expect(warnings(reads).contains("the mix differs"))
    }

    @Test func usageIsTheDifferenceOfTwoPages() {
        func page(_ factor: Int, started: Int = 1_000) -> MetricsSample {
            MetricsSample(
                page: """
                    # HELP process_cpu_seconds_total 5
                    process_cpu_seconds_total \(factor).5
                    process_start_time_seconds \(started)
                    process_resident_memory_bytes \(factor)e+06
                    etcd_server_id{server_id="ab12"} 1
                    etcd_network_peer_sent_bytes_total{To="1"} \(factor * 10)
                    etcd_network_peer_sent_bytes_total{To="2"} \(factor * 20)
                    martlet_record_bytes NaN
                    """
            )
        }
        let usage = NodeUsage(from: page(1), to: page(3))
        #expect(usage[.cpuSeconds] == 2 && usage[.peerSentBytes] == 60 && usage[.recordBytes] == 0)
        #expect(usage[.memoryStartBytes] == 1e6 && usage[.memoryBytes] == 3e6)
        #expect(page(1).nodeID == "ab12")
        #expect(page(3, started: 2_000).hasRestarted(since: page(1)))
        #expect(!page(3).hasRestarted(since: page(1)))
    }
}
