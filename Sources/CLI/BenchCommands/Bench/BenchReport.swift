import MartletCLISupport
import MartletClientCore
import MartletWorkloads

/// The result of `bench kv`.
struct BenchReport {
    let plan: LoadPlan
    let report: LoadReport

    private static let quantiles = [
        ("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99_9", 0.999),
    ]

    var text: String {
        let latency = report.latency
        let quantiles = Self.quantiles.map { name, part in
            "\(name.replacing("_", with: ".")) \(Self.milliseconds(Double(latency.quantile(part))))"
        }
        let loop =
            plan.rate.map { "open loop, \(NumberText.decimal($0, 1)) per second" } ?? "closed loop"
        var lines = [
            "\(plan.operation.rawValue): \(plan.connections) connections × \(plan.outstanding)"
                + ", \(loop), \(plan.keySpace) keys of \(plan.keyBytes) B, values of"
                + " \(plan.valueBytes) B",
            "  \(report.answered) responses in \(NumberText.decimal(report.seconds, 3)) s:"
                + " \(NumberText.decimal(report.throughput, 1)) per second, \(report.errors) errors",
            "  latency ms: \(quantiles.joined(separator: "  "))"
                + "  max \(Self.milliseconds(Double(latency.max)))"
                + "  mean \(Self.milliseconds(latency.mean))",
        ]
        for code in report.refused.keys.sorted() {
            lines.append("  \(report.refused[code] ?? 0) × gRPC status \(code)")
        }
        if report.unanswered > 0 { lines.append("  \(report.unanswered) × no response") }
        return lines.joined(separator: "\n")
    }

    var value: OutputValue {
        let latency = report.latency
        let quantiles = Self.quantiles.map { ($0, Double(latency.quantile($1))) }
        let latencies = (quantiles + [("max", Double(latency.max)), ("mean", latency.mean)]).map {
            OutputValue.Field(name: $0, value: .decimal($1 / 1e6))
        }
        let refused = report.refused.keys.sorted().map {
            OutputValue.Field(name: "\($0)", value: .integer(report.refused[$0]))
        }
        return [
            "operation": .text(plan.operation.rawValue), "connections": .integer(plan.connections),
            "outstanding": .integer(plan.outstanding),
            "rate": plan.rate.map { .decimal($0) } ?? .null,
            "answered": .integer(report.answered), "errors": .integer(report.errors),
            "unanswered": .integer(report.unanswered), "refused": .fields(refused),
            "seconds": .decimal(report.seconds, places: 6),
            "throughput": .decimal(report.throughput),
            "latency_ms": .fields(latencies),
        ]
    }

    private static func milliseconds(_ nanoseconds: Double) -> String {
        NumberText.decimal(nanoseconds / 1e6, 3)
    }
}
