import MartletCLISupport
import MartletClientCore
import MartletWorkloads

/// The result of `bench kv`.
struct BenchReport {
    let options: BenchKV
    let report: LoadReport

    var text: String {
        let loop =
            options.rate.map { "open loop, \(NumberText.decimal($0, 1)) per second" }
            ?? "closed loop"
        let lines = [
            "\(options.op.rawValue): \(options.connections) connections × \(options.outstanding)"
                + ", \(loop), \(options.keySpace) keys of \(options.keyBytes) B, values of"
                + " \(options.valueBytes) B",
            "  \(report.completed) responses in \(NumberText.decimal(report.seconds, 3)) s:"
                + " \(NumberText.decimal(report.throughput, 1)) per second, \(report.errors) errors",
            "  latency ms: \(report.latency.text)",
        ]
        return (lines + report.failureLines(codePrefix: "gRPC status ")).joined(separator: "\n")
    }

    var value: OutputValue {
        [
            "operation": .text(options.op.rawValue), "connections": .integer(options.connections),
            "outstanding": .integer(options.outstanding),
            "rate": options.rate.map { .decimal($0) } ?? .null,
            "answered": .integer(report.completed), "errors": .integer(report.errors),
            "unanswered": .integer(report.unanswered), "refused": .counts(report.refused),
            "seconds": .decimal(report.seconds, places: 6),
            "throughput": .decimal(report.throughput),
            "latency_ms": report.latency.value,
        ]
    }
}
