import MartletCLISupport
import MartletNodeSettings
import MartletWorkloads

/// The output of `martlet plan`.
struct PlanReport {
    let plan: CapacityPlan
    let workload: Workload
    let options: PlanOptions

    var value: OutputValue {
        let resources = plan.requirements.map { requirement in
            func amount(_ number: Double) -> OutputValue {
                requirement.resource.isCores ? .decimal(min(number, 1e12)) : Self.whole(number)
            }
            return OutputValue.Field(
                name: requirement.resource.rawValue,
                value: [
                    "average": amount(requirement.average), "peak": amount(requirement.peak),
                    "provision": amount(requirement.roundedProvision),
                    "limit": amount(requirement.limit),
                    "fits": .flag(requirement.fits),
                ]
            )
        }
        let scenarios = plan.scenarios.map { scenario -> OutputValue in
            [
                "burst": .flag(scenario.isBurst), "running_nodes": .integer(scenario.runningNodes),
                "rate": .decimal(scenario.rate), "mean_node": Self.value(of: scenario.meanNode),
                "busiest_node": Self.value(of: scenario.busiestNode),
            ]
        }
        return [
            "nodes": .integer(plan.nodes), "fits": .flag(plan.fits),
            "limiting_resource": .text(plan.limiting.resource.rawValue),
            "failures": .integer(options.failures), "utilization": .decimal(options.utilization),
            "resources": .fields(resources), "scenarios": .list(scenarios),
            "assumptions": .texts(plan.assumptions), "warnings": .texts(plan.warnings),
        ]
    }

    private static func value(of usage: CapacityPlan.Usage) -> OutputValue {
        [
            "cores": .decimal(min(usage.cores, 1e12)),
            "memory_bytes": whole(usage.footprint.memoryBytes),
            "keyspace_bytes": whole(usage.footprint.keyspaceBytes),
            "record_bytes": whole(usage.footprint.recordBytes),
            "journal_bytes_per_second": whole(usage.journalRate),
            "disk_bytes_per_second": whole(usage.diskRate),
            "peer_received_bytes_per_second": whole(usage.peerReceivedRate),
            "peer_sent_bytes_per_second": whole(usage.peerSentRate),
            "client_received_bytes_per_second": whole(usage.clientReceivedRate),
            "client_sent_bytes_per_second": whole(usage.clientSentRate),
        ]
    }

    /// The largest workloads store more bytes than an integer holds.
    private static func whole(_ number: Double) -> OutputValue {
        .number(Int64(exactly: number.rounded()) ?? .max)
    }

    func printTables() {
        let bursts = workload.bursts == nil ? "" : ", \(Units.number(workload.peakRate)) in bursts"
        let load = "\(Units.number(workload.meanRate)) operations/s\(bursts)"
        let nodes = Count.of(plan.nodes, "node")
        print(
            plan.fits ? "\(nodes) for \(load)." : "The workload does not fit on \(nodes): \(load)."
        )
        let limiting = plan.limiting
        print(
            "Limiting resource: \(limiting.resource.label), at "
                + "\(Units.percent(limiting.provision / limiting.limit)) of the limit."
        )
        Table.showSection(
            ["BUSIEST NODE", "AVERAGE", "PEAK", "PROVISION", "LIMIT"],
            plan.requirements.map { requirement in
                let amounts = [
                    requirement.average, requirement.peak, requirement.roundedProvision,
                    requirement.limit,
                ]
                return [requirement.resource.label] + amounts.map(requirement.resource.text)
            }
        )
        print("\nAssumptions:")
        let headroom =
            "The peak is the highest rate with \(Count.of(options.failures, "node")) down, and may use "
            + "\(Units.percent(options.utilization)) of what is provisioned."
        for line in [headroom] + plan.assumptions { Output.message("- \(line)") }
        if !plan.warnings.isEmpty { print("\nWarnings:") }
        for line in plan.warnings { Output.message("- \(line)") }
    }
}

extension CapacityPlan.Resource {
    fileprivate var isCores: Bool { [.cpu, .keyspaceCore, .partitionCore].contains(self) }

    fileprivate var label: String {
        self == .cpu ? "CPU cores" : rawValue.replacing("_", with: " ")
    }

    fileprivate func text(_ amount: Double) -> String {
        switch self {
        case .cpu, .keyspaceCore, .partitionCore: Units.number(amount)
        case .memory: Units.bytes(amount)
        case .disk: Units.decimalBytes(amount)
        case .diskThroughput, .network: Units.decimalBytes(amount) + "/s"
        case .replicas: Units.number(amount.rounded(.up))
        }
    }
}

extension CapacityPlan.Requirement {
    /// Nodes have whole cores.
    fileprivate var roundedProvision: Double {
        resource == .cpu ? provision.rounded(.up) : provision
    }
}
