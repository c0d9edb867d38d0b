/// The nodes that a workload needs, and what each of them will use.
public struct CapacityPlan: Sendable {
    /// The raw values are the names in the JSON output.
    public enum Resource: String, Sendable, CaseIterable {
        case cpu, memory, disk
        case diskThroughput = "disk_throughput"

        /// The busier direction.
        case network
        case replicas

        /// The core that runs the keyspace's Raft group on its leader.
        case keyspaceCore = "keyspace_core"

        /// The core that runs the hottest partition on its leader.
        case partitionCore = "partition_core"
    }

    /// One resource of the busiest node, in cores, bytes, bytes per second or replicas.
    public struct Requirement: Sendable {
        public var resource: Resource

        /// At the mean rate, with every node up.
        public var average: Double

        /// During a burst, with the tolerated number of nodes down.
        public var peak: Double

        /// What a node should have, so that the peak stays within the target utilization.
        public var provision: Double

        /// The most that a node can have.
        public var limit: Double

        public var fits: Bool { provision <= limit }
    }

    /// What one node uses.
    ///
    /// Rates are in bytes per second.
    public struct Usage: Sendable, Equatable {
        public var cores: Double
        public var journalRate: Double

        /// The journal, segments and snapshots.
        public var diskRate: Double
        public var peerReceivedRate: Double
        public var peerSentRate: Double
        public var clientReceivedRate: Double
        public var clientSentRate: Double
        public var footprint: NodeFootprint
    }

    /// The load in one situation.
    public struct Scenario: Sendable {
        public var isBurst: Bool
        public var runningNodes: Int
        public var rate: Double
        public var meanNode: Usage
        public var busiestNode: Usage
    }

    public var nodes: Int
    public var requirements: [Requirement]

    /// The mean rate and a burst with every node up, and then both with failed nodes.
    public var scenarios: [Scenario]
    public var assumptions: [String] = []
    public var warnings: [String] = []

    public var fits: Bool { requirements.allSatisfy(\.fits) }

    /// The resource that is closest to its limit, or furthest beyond it.
    public var limiting: Requirement {
        requirements.dropFirst().reduce(requirements[0]) {
            $1.provision / $1.limit > $0.provision / $0.limit ? $1 : $0
        }
    }
}

/// The choices and the hardware that a plan is made for.
public struct PlanOptions: Sendable {
    /// The largest cluster that is considered.
    public static let nodesMax = 100

    /// Nil for the fewest nodes that fit.
    public var nodes: Int?

    /// How many nodes may be down at once.
    public var failures = 1

    /// The part of each resource that the peak may use.
    public var utilization = 0.7

    /// How long the workload has run on an empty cluster; nil once retention and history are full.
    public var ageSeconds: Double?

    /// The largest node that is available.
    ///
    /// Rates are in bytes per second.
    public var cores = 8.0
    public var memoryBytes = 32 << 30
    public var diskBytes = 2_000_000_000_000
    public var diskRate = 250_000_000
    public var networkRate = 1_250_000_000

    public init() {}
}
