public import MartletNodeSettings

/// The parts of a `martlet bench run` result that planning needs.
public struct BenchResult: Sendable {
    /// The version of the result's fields.
    public static let format = 1

    let file: String

    /// The workload that ran, with the rate and the mix that it achieved.
    var workload: Workload
    var seconds: Double
    var errors = 0

    /// Every member, whether or not it was measured.
    var nodeCount: Int

    /// The nodes that ran from start to end; never empty.
    var nodes: [NodeUsage]

    /// Whether several nodes ran on one host.
    var sharesHost = false

    /// The cluster's total per second.
    func rate(of quantity: NodeUsage.Quantity) -> Double {
        nodes.reduce(0) { $0 + $1[quantity] } / seconds
    }
}

extension BenchResult {
    /// Parses the output of `martlet bench run` in JSON or YAML, ignoring unknown fields.
    public init(parsing text: String, file: String) throws(CLIError) {
        let root = try? YAMLField.document(text, file: file)
        guard let root, let format = root["result_format"] else {
            throw CLIError(
                failure: "\(file) is not a benchmark result",
                cause: "expected the complete JSON or YAML output of 'martlet bench run'",
                fix: "martlet bench run WORKLOAD -o json > result.json"
            )
        }
        guard (try? format.integer(in: 1...Self.format)) != nil else {
            throw format.invalid("this version reads format \(Self.format)", fix: "upgrade martlet")
        }
        func field(_ name: String, of parent: YAMLField) throws(CLIError) -> YAMLField {
            if let field = parent[name] { return field }
            throw parent.invalid("'\(name)' is missing", fix: "run the benchmark again")
        }
        self.file = file
        let source = try field("source", of: field("workload", of: root)).text()
        var workload = try WorkloadFile.parse(source, file: "the workload in \(file)")
        seconds = try field("seconds", of: root).number(in: 0.001...1e9)
        errors = try field("errors", of: root).integer(in: 0...Int.max)
        sharesHost = try root["shared_host"]?.flag() ?? false
        let operations = try field("operations", of: root)
        var completed: [Workload.Operation: Double] = [:]
        for operation in Workload.Operation.allCases where workload.share(of: operation) > 0 {
            completed[operation] = try operations[operation.rawValue]?["completed"]?.number(
                in: 0...1e15
            )
        }
        let rate = completed.values.reduce(0, +) / seconds
        guard rate > 0 else {
            throw operations.invalid("no operation succeeded", fix: "run the benchmark again")
        }
        workload.weights = completed
        if let bursts = workload.bursts, seconds <= bursts.period - bursts.length {
            workload.bursts = nil
        }
        workload.scale(toRate: workload.rate.map { $0 * rate / workload.meanRate } ?? rate)
        self.workload = workload
        let members = try root["nodes"]?.items() ?? []
        nodeCount = members.count
        nodes = []
        for member in members {
            guard let usage = member["usage"] else { continue }
            var node = NodeUsage()
            for quantity in NodeUsage.Quantity.allCases {
                node.values[quantity] = try field(quantity.rawValue, of: usage).number(in: 0...1e18)
            }
            nodes.append(node)
        }
        guard !nodes.isEmpty else {
            throw CLIError(
                failure: "\(file) has no measurements of the nodes",
                cause: "the benchmark could not read any node's /metrics",
                fix: "run it again as a user who may describe the cluster, or add --metrics URL,..."
            )
        }
    }
}
