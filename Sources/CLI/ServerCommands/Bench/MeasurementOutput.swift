import MartletCLISupport
import MartletClientCore
import MartletWorkloads

extension LatencyHistogram {
    /// The figures that every benchmark reports, by their names in JSON.
    var milliseconds: [(name: String, value: Double)] {
        let quantiles = [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99_9", 0.999)]
            .map { ($0, Double(quantile($1))) }
        return (quantiles + [("max", Double(max)), ("mean", mean)]).map { ($0, $1 / 1e6) }
    }

    var value: OutputValue {
        .fields(milliseconds.map { OutputValue.Field(name: $0, value: .decimal($1)) })
    }

    var text: String {
        milliseconds.map { "\($0.replacing("_", with: ".")) \(NumberText.decimal($1, 3))" }
            .joined(separator: "  ")
    }
}

extension LoadReport {
    func failureLines(codePrefix: String = "") -> [String] {
        refused.sorted { $0.key < $1.key }.map { "  \($1) × \(codePrefix)\($0)" }
            + (unanswered > 0 ? ["  \(unanswered) × no response"] : [])
    }
}

extension OutputValue {
    static func counts(_ counts: [String: Int]) -> OutputValue {
        .fields(counts.sorted { $0.key < $1.key }.map { Field(name: $0, value: .integer($1)) })
    }
}
