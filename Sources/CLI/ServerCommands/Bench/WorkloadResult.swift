import MartletCLISupport
import MartletClientCore
import MartletNodeSettings
import MartletWorkloads

/// The result of `bench run`, whose JSON and YAML forms `BenchResult` reads.
struct WorkloadResult {
    let file: String
    let source: String
    let workload: Workload
    let run: WorkloadRun
    let report: WorkloadReport
    let nodes: [NodeMeter.Node]

    private var operations: [(name: String, statistics: OperationStatistics)] {
        Workload.Operation.allCases.compactMap { kind in
            report.operations[kind].map { (kind.rawValue, $0) }
        }
    }

    private var deliveries: [(name: String, statistics: OperationStatistics)] {
        Delivery.allCases.compactMap { kind in report.deliveries[kind].map { (kind.rawValue, $0) } }
    }

    /// Whether two of the measured nodes are on one host.
    private var sharesHost: Bool {
        let hosts = nodes.compactMap(\.url).compactMap { Address(Address.authority($0[...]))?.host }
        let distinct = Set(hosts.map { $0.hasPrefix("127.") || $0 == "::1" ? "localhost" : $0 })
        return distinct.count < hosts.count
    }

    var value: OutputValue {
        func fields(_ list: [(name: String, statistics: OperationStatistics)]) -> OutputValue {
            .fields(list.map { OutputValue.Field(name: $0.name, value: value(of: $0.statistics)) })
        }
        return [
            "result_format": .integer(BenchResult.format),
            "rate": workload.rate.map { .decimal($0) } ?? .null,
            "seconds": .decimal(report.seconds), "completed": .integer(report.completed),
            "throughput": .decimal(Double(report.completed) / report.seconds),
            "errors": .integer(report.errors), "unsent": .integer(report.unsent),
            "operations": fields(operations), "deliveries": fields(deliveries),
            "start_delay_ms": Self.value(of: report.startDelay),
            "key_prefix": .text(run.keyPrefix), "topic_prefix": .text(run.topicPrefix),
            "keyspace_growth_bytes": .integer(report.keyspaceGrowthBytes),
            "topic_bytes": .integer(report.topicBytes),
            "shared_host": .flag(sharesHost), "nodes": .list(nodes.map(Self.value)),
            "workload": ["file": .text(file), "source": .text(source)],
        ]
    }

    private func value(of statistics: OperationStatistics) -> OutputValue {
        [
            "completed": .integer(statistics.completed),
            "throughput": .decimal(Double(statistics.completed) / report.seconds),
            "errors": .integer(statistics.errors), "retries": .integer(statistics.retries),
            "failures": .counts(statistics.failures),
            "latency_ms": Self.value(of: statistics.latency),
        ]
    }

    private static func value(of latency: LatencyHistogram) -> OutputValue {
        latency.count > 0 ? latency.value : .null
    }

    private static func value(of node: NodeMeter.Node) -> OutputValue {
        let usage = node.usage.map { usage in
            OutputValue.fields(
                NodeUsage.Quantity.allCases.map {
                    let value = OutputValue.decimal(usage[$0], places: $0.isSeconds ? 3 : 0)
                    return OutputValue.Field(name: $0.rawValue, value: value)
                }
            )
        }
        return [
            "name": .text(node.name), "usage": usage ?? .null, "problem": .optional(node.problem),
        ]
    }

    func printTables() {
        let loop = workload.rate == nil ? "closed loop" : "open loop"
        Output.message(
            "\(file): \(report.completed) operations in \(Units.number(report.seconds)) s, \(loop), "
                + "\(Units.number(Double(report.completed) / report.seconds)) per second, "
                + Count.of(report.errors, "error")
        )
        let all = operations + deliveries
        Table.showSection(
            [
                "OPERATION", "COUNT", "PER SECOND", "ERRORS", "RETRIES", "P50 MS", "P90 MS",
                "P99 MS",
                "P99.9 MS", "MAX MS",
            ],
            all.map { [$0.name] + row(of: $0.statistics) }
        )
        Table.showSection(
            ["OPERATION", "ERRORS", "REASON"],
            all.flatMap { name, statistics in
                statistics.failures.sorted { $0.key < $1.key }.map {
                    [name, "\($0.value)", $0.key]
                }
            }
                + (report.unsent > 0
                    ? [["any", "\(report.unsent)", "not sent: too far behind"]] : [])
        )
        Table.showSection(
            [
                "NODE", "CORES", "MEMORY", "JOURNAL", "PEER IN", "PEER OUT", "CLIENT IN",
                "CLIENT OUT",
            ],
            nodes.compactMap { node in node.usage.map { [node.name] + row(of: $0) } }
        )
        print("")
        for node in nodes where node.usage == nil {
            Output.message("\(node.name) was not measured: \(node.problem ?? "")")
        }
        let delay = Units.number(Double(report.startDelay.quantile(0.99)) / 1e6)
        Output.message(
            "Latencies include the wait in the load generator, whose p99 was \(delay) ms."
        )
    }

    private func row(of statistics: OperationStatistics) -> [String] {
        let latency = statistics.latency
        let latencies = latency.milliseconds.filter { $0.name != "mean" }.map {
            latency.count > 0 ? Units.number($0.value) : "-"
        }
        let throughput = Units.number(Double(statistics.completed) / report.seconds)
        return [
            "\(statistics.completed)", throughput, "\(statistics.errors)", "\(statistics.retries)",
        ]
            + latencies
    }

    private func row(of usage: NodeUsage) -> [String] {
        let rates: [NodeUsage.Quantity] = [
            .journalBytes, .peerReceivedBytes, .peerSentBytes, .clientReceivedBytes,
            .clientSentBytes,
        ]
        return [
            Units.number(usage[.cpuSeconds] / report.seconds), Units.bytes(usage[.memoryBytes]),
        ]
            + rates.map { Units.decimalBytes(usage[$0] / report.seconds) + "/s" }
    }
}
