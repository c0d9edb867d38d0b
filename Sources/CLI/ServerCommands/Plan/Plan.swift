import ArgumentParser
import MartletCLISupport
import MartletNodeSettings
import MartletWorkloads

struct Plan: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "plan",
        abstract: "Size a cluster for a workload, from benchmark results.",
        discussion: """
            Finds the fewest nodes that carry the workload's bursts while a node is down, and the \
            cores, memory, disk and network that each needs. Measure on the hardware that you plan \
            for. Exits with 1 if the workload does not fit. It connects to nothing.

            Examples:
              martlet bench run workload.yaml --rate 2000 -o json > result.json
              martlet plan workload.yaml --bench result.json
              martlet plan workload.yaml --bench slow.json --bench fast.json --node-disk 500GB
            """
    )

    @Argument(help: "The workload to plan for, in YAML.", completion: .file())
    var file: String

    @Option(
        help: ArgumentHelp(
            "The output of 'martlet bench run -o json'. Repeat it with results at other rates.",
            valueName: "file"
        ),
        completion: .file()
    )
    var bench: [String]

    @OptionGroup var overrides: WorkloadOverrides

    @Option(help: "Plan for this many nodes instead of the fewest that fit.")
    var nodes: Int?

    @Option(help: "How many nodes may be down at once, from 0 to 2.")
    var failures = 1

    @Option(help: ArgumentHelp("How much of each resource the peak may use.", valueName: "percent"))
    var utilization = 70

    @Option(
        help: ArgumentHelp(
            "Plan for the data stored after this long, instead of for full retention.",
            valueName: "duration"
        )
    )
    var after: String?

    @Option(help: ArgumentHelp("The most cores that a node can have.", valueName: "count"))
    var nodeCores = 8

    @Option(help: ArgumentHelp("The most memory that a node can have.", valueName: "size"))
    var nodeMemory = "32GiB"

    @Option(help: ArgumentHelp("The largest disk that a node can have.", valueName: "size"))
    var nodeDisk = "2TB"

    @Option(
        help: ArgumentHelp("The bytes per second that a node's disk writes.", valueName: "size")
    )
    var nodeDiskThroughput = "250MB"

    @Option(
        help: ArgumentHelp(
            "A node's bandwidth in each direction, in bytes per second or as 10Gbit.",
            valueName: "size"
        )
    )
    var nodeNetwork = "10Gbit"

    @OptionGroup var output: OutputOptions

    func run() throws {
        let options = try options()
        let workload = try overrides.workload(TextFile.read(file), file: file)
        guard workload.rate != nil else {
            throw CLIError(
                failure: "\(file) has no rate",
                cause: "a plan needs the operations per second that the cluster must serve",
                fix: "add 'rate' to the file, or pass --rate"
            )
        }
        let results = try bench.map { try BenchResult(parsing: TextFile.read($0), file: $0) }
        let planner = CapacityPlanner(workload, results: results, options: options)
        if let nodes, nodes < planner.nodesMin {
            throw CLIError(
                failure: "--nodes \(nodes) is too few",
                cause:
                    "the workload's replicas and --failures \(failures) need \(planner.nodesMin)",
                fix: "raise --nodes, or lower --failures or the replicas"
            )
        }
        let report = PlanReport(plan: planner.plan(), workload: workload, options: options)
        report.value.show(as: output.format) { report.printTables() }
        if !report.plan.fits { throw ExitCode.failure }
    }

    private func options() throws(CLIError) -> PlanOptions {
        var options = PlanOptions()
        if let nodes { options.nodes = try Self.within(1...PlanOptions.nodesMax, nodes, "--nodes") }
        options.failures = try Self.within(0...2, failures, "--failures")
        options.utilization = Double(try Self.within(1...100, utilization, "--utilization")) / 100
        if let after {
            let range = WorkloadLimits.retentionSeconds
            options.ageSeconds = try WorkloadOverrides.seconds(after, in: range, "--after")
        }
        options.cores = Double(try Self.within(1...1_024, nodeCores, "--node-cores"))
        options.memoryBytes = try Self.size(nodeMemory, "--node-memory", example: "32GiB")
        options.diskBytes = try Self.size(nodeDisk, "--node-disk", example: "2TB")
        options.diskRate = try Self.rate(nodeDiskThroughput, "--node-disk-throughput")
        options.networkRate = try Self.rate(nodeNetwork, "--node-network")
        return options
    }

    private static func within(
        _ range: ClosedRange<Int>,
        _ number: Int,
        _ option: String
    ) throws(CLIError) -> Int {
        do {
            return try Bench.within(range, number, option)
        } catch {
            throw CLIError(failure: error.failure, cause: error.cause, fix: "martlet plan --help")
        }
    }

    private static func size(
        _ text: String,
        _ option: String,
        example: String
    ) throws(CLIError) -> Int {
        guard let bytes = ByteSize.bytes(in: text), bytes >= 1_000_000 else {
            throw CLIError(
                failure: "invalid \(option) '\(text)'",
                cause: "expected a whole number and a unit, of at least 1MB",
                fix: "\(option) \(example)"
            )
        }
        return bytes
    }

    /// Parses `250MB`, `250MB/s`, `10Gbit` and `10Gbps` into bytes per second.
    private static func rate(_ text: String, _ option: String) throws(CLIError) -> Int {
        let amount = text.hasSuffix("/s") ? String(text.dropLast(2)) : text
        if amount.hasSuffix("bit") || amount.hasSuffix("bps") {
            return try size(amount.dropLast(3) + "B", option, example: "10Gbit") / 8
        }
        guard !amount.hasSuffix("Gb"), !amount.hasSuffix("Mb") else {
            throw CLIError(
                failure: "ambiguous \(option) '\(text)'",
                cause: "it could mean bits or bytes",
                fix: "\(option) \(amount)it, or \(amount.dropLast())B"
            )
        }
        return try size(amount, option, example: "250MB")
    }
}
