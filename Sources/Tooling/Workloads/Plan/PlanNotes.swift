internal import MartletNodeSettings

/// States what a plan assumes, and where it should not be trusted.
struct PlanNotes {
    /// Beyond this factor between the planned and the measured rate, CPU is a rough estimate.
    private static let extrapolationMax = 3.0

    /// The fraction of operations that may be of another kind than measured.
    private static let mixDifferenceMax = 0.1

    /// Shorter runs see no snapshots or segment writes, and few CPU ticks.
    private static let secondsMin = 20.0

    let workload: Workload
    let result: BenchResult
    let options: PlanOptions
    let plan: CapacityPlan

    private var measured: Workload { result.workload }

    func assumptions(syncSeconds: Double, isBatchCostFitted: Bool) -> [String] {
        var notes = [
            "Nodes have the cores, disks, TLS and encryption of the \(Count.of(result.nodes.count, "node")) "
                + "measured in \(result.file) at \(Units.number(measured.meanRate)) operations/s.",
            "A busy journal syncs every \(Units.number(syncSeconds * 1_000)) ms, so CPU per operation "
                + "falls with load. The cost of a batch "
                + (isBatchCostFitted
                    ? "is fitted to the results."
                    : "is a built-in ratio; a second --bench at another rate fits it."),
            "Clients are spread evenly over the nodes. The replicas of a failed node are rebuilt on "
                + "the others where there is room; the traffic of that copy is not included.",
        ]
        if workload.usesKeys {
            notes.append(
                "The keyspace is one Raft group, held in memory on "
                    + (workload.keys.replicas.map { "\($0) nodes" } ?? "every node")
                    + ". Nodes run with --auto-compaction-retention "
                    + "\(Units.duration(workload.keys.historySeconds, days: false)); by default they "
                    + "keep all history."
            )
        }
        if !workload.topics.isEmpty {
            notes.append(
                "Records are not compressed, consumers keep up, and each partition keeps up to one "
                    + "default segment (1 GiB or 7 days) beyond its retention."
            )
        }
        notes.append(
            options.ageSeconds.map { "Stored data is that of \(Units.duration($0)) of load." }
                ?? "Retention and history are full."
        )
        return notes
    }

    var warnings: [String] { misfits + differences + measurement + settings }

    private var misfits: [String] {
        plan.requirements.filter { !$0.fits }.map { requirement in
            let moreNodes = options.nodes == nil ? "" : "add nodes, "
            let advice =
                switch requirement.resource {
                case .keyspaceCore:
                    "one keyspace cannot use more than one core; split it into several keyspaces"
                case .partitionCore:
                    "one partition cannot use more than one core; add partitions, or spread the "
                        + "records more evenly"
                case .memory where keyspaceDominatesMemory:
                    "a keyspace's index must fit in memory, and more nodes do not divide a keyspace; "
                        + "shorten its history, split it into several keyspaces, or raise --node-memory"
                case .memory, .replicas: moreNodes + "use fewer partitions, or raise --node-memory"
                case .cpu: moreNodes + "spread the load more evenly, or raise --node-cores"
                case .disk where footprint.valueFileBytes > footprint.recordBytes:
                    "shorten the keyspace's history, split it into several keyspaces, or raise --node-disk"
                case .disk: moreNodes + "add partitions, shorten retention, or raise --node-disk"
                case .diskThroughput:
                    moreNodes + "spread the writes more evenly, or raise --node-disk-throughput"
                case .network: moreNodes + "spread the load more evenly, or raise --node-network"
                }
            return
                "\(requirement.resource.rawValue.replacing("_", with: " ")) does not fit: \(advice)"
        }
    }

    private var footprint: NodeFootprint { plan.scenarios[0].busiestNode.footprint }

    private var keyspaceDominatesMemory: Bool {
        2 * footprint.keyspaceMemoryBytes > footprint.memoryBytes
    }

    private var differences: [String] {
        var notes: [String] = []
        let factor = workload.peakRate / measured.peakRate
        if !Self.isWithin(Self.extrapolationMax, workload.peakRate, measured.peakRate) {
            notes.append(
                "the planned peak is \(Units.number(factor)) times the measured one, so CPU is "
                    + "extrapolated far; measure closer to \(Units.number(workload.peakRate)) operations/s"
            )
        }
        let gaps = Workload.Operation.allCases.map {
            (operation: $0, gap: abs(workload.share(of: $0) - measured.share(of: $0)))
        }
        let unmeasured = Workload.Operation.allCases.first {
            workload.share(of: $0) > 0 && measured.share(of: $0) == 0
        }
        let isFar = gaps.reduce(0) { $0 + $1.gap } / 2 > Self.mixDifferenceMax
        if let operation = isFar ? gaps.max(by: { $0.gap < $1.gap })?.operation : unmeasured {
            notes.append(
                "the mix differs from the measured one: \(operation) is "
                    + "\(Units.percent(workload.share(of: operation))) of the workload and was "
                    + "\(Units.percent(measured.share(of: operation))) of the benchmark"
            )
        }
        let (planned, seen) = (Self.perOperation(workload), Self.perOperation(measured))
        if !Self.isWithin(2, planned.journalBytes, seen.journalBytes)
            || !Self.isWithin(2, planned.clientSent, seen.clientSent)
        {
            notes.append(
                "sizes or readers differ from the measured ones: an operation writes "
                    + "\(Units.bytes(planned.journalBytes)) and returns \(Units.bytes(planned.clientSent)), "
                    + "against \(Units.bytes(seen.journalBytes)) and \(Units.bytes(seen.clientSent))"
            )
        }
        if !Self.isWithin(2, Double(plan.nodes), Double(result.nodeCount)) {
            notes.append(
                "the plan has \(Count.of(plan.nodes, "node")), and the benchmark had \(result.nodeCount)"
            )
        }
        return notes
    }

    private var measurement: [String] {
        var notes: [String] = []
        if result.errors > 0 {
            notes.append(
                "the benchmark had \(Count.of(result.errors, "error")), whose cost is charged to the "
                    + "operations that succeeded"
            )
        }
        if result.nodes.count < result.nodeCount {
            notes.append(
                "only \(result.nodes.count) of \(result.nodeCount) nodes were measured; the others are "
                    + "assumed to have been down for the whole benchmark"
            )
        }
        if result.seconds < Self.secondsMin {
            notes.append(
                "the benchmark ran for only \(Units.duration(result.seconds)); run it for a minute or more"
            )
        }
        if result.sharesHost {
            notes.append(
                "the measured nodes shared one host; separate machines will behave differently"
            )
        }
        if measured.usesKeys, !measured.keys.preloads {
            notes.append("the benchmark did not preload its keys, so reads may be underestimated")
        }
        return notes
    }

    private var settings: [String] {
        var notes: [String] = []
        let size = footprint.keyspaceBytes
        if size > options.utilization * Double(SettingLimits.quotaBytesDefault) {
            notes.append(
                "the keyspace grows to \(Units.bytes(size)); raise --quota-backend-bytes to at least "
                    + Units.bytes(size / options.utilization)
            )
        }
        let needed = 2 * options.failures + 1
        var fragile = workload.topics.filter { $0.placedReplicas < needed }.map {
            "topic \($0.name)"
        }
        if workload.keys.replicas ?? needed < needed { fragile.append("the keyspace") }
        if let first = fragile.first {
            let others = fragile.count > 1 ? " and \(fragile.count - 1) more" : ""
            notes.append(
                "\(first)\(others) cannot survive \(Count.of(options.failures, "failed node")): that "
                    + "takes \(needed) replicas"
            )
        }
        return notes
    }

    private static func perOperation(_ workload: Workload) -> NodeTraffic {
        NodeTraffic(workload, rate: 1, on: Topology(nodes: 1), .mean)
    }

    private static func isWithin(_ factor: Double, _ left: Double, _ right: Double) -> Bool {
        left <= factor * right && right <= factor * left
    }
}
