internal import MartletController
internal import MartletGroups
internal import MartletRaftCore

/// What `ScaleWorkload` does to an idle cluster.
enum ScaleStep: String, CaseIterable, Sendable {
    /// All nodes lose power, and start again.
    case restart
    /// The nodes of one rack lose power.
    case zoneLoss
    /// The nodes that are down start again.
    case zoneReturn
    /// All connections of peers and clients break, and come back at the same moment.
    case reconnect
    /// Clients write as fast as the cluster lets them.
    case load
}

/// The sizes, costs and bounds of the modes `scale` and `saturation`.
public struct ScaleOptions: Sendable {
    public struct InvalidSetting: Error, CustomStringConvertible {
        public let description: String
    }

    /// Receives a line of figures after each step.
    public var report: (@Sendable (String) -> Void)?
    var steps: [ScaleStep] = [.restart, .zoneLoss, .zoneReturn, .reconnect]
    var nodes = 3
    var keyspaces = 200
    var topics = 20
    var partitionsPerTopic = 10
    /// The number of groups that have a client.
    var clients = 16
    var costs = WorkCosts()
    var diskMicroseconds = 500
    /// The divisor of production's budgets for bytes, so that a run fills them with little data.
    var budgetDivisor = 1
    var loadedKibibytesPerSecond = ShardSettings().loadedBytesPerSecond >> 10
    /// The size of a write under load, and how many of them each client has in flight.
    var writeBytes = 4_000
    var window = 8
    var loadSeconds = 6
    /// The share of its time for which load must keep some shard busy, or the run proves nothing.
    var busyPercentMin = 50
    var serveMillisecondsMax = 5_000
    /// The elections in one step, including transfers, in percent of the groups that it affects.
    var electionsPercentMax = 120
    var idleSecondsMax = 60
    /// In an idle cluster, the replicas that a deadline may have woken.
    var awakePercentMax = 1
    /// In an idle cluster, the groups that their preferred leader need not lead.
    var misplacedPercentMax = 0

    private static var numbers: [(name: String, path: WritableKeyPath<Self, Int>, min: Int)] {
        [
            ("nodes", \.nodes, 3), ("keyspaces", \.keyspaces, 0), ("topics", \.topics, 0),
            ("partitions", \.partitionsPerTopic, 1), ("clients", \.clients, 1),
            ("turn-ns", \.costs.turn, 0), ("frame-ns", \.costs.frame, 0),
            ("connection-ns", \.costs.connection, 0), ("byte-ns", \.costs.byte, 0),
            ("disk-byte-ns", \.costs.diskByte, 0), ("message-ns", \.costs.message, 0),
            ("record-ns", \.costs.record, 0), ("announcement-ns", \.costs.announcement, 0),
            ("slow-disk-byte-ns", \.costs.slowDiskByte, 0),
            ("loaded-kib", \.loadedKibibytesPerSecond, 1),
            ("tick-ns", \.costs.tick, 0),
            ("group-weight", \.costs.groupWeight, 1), ("disk-us", \.diskMicroseconds, 1),
            ("budget-divisor", \.budgetDivisor, 1), ("write-bytes", \.writeBytes, 0),
            ("window", \.window, 1), ("load-seconds", \.loadSeconds, 1),
            ("busy-percent", \.busyPercentMin, 0), ("serve-ms", \.serveMillisecondsMax, 1),
            ("elections-percent", \.electionsPercentMax, 0), ("idle-seconds", \.idleSecondsMax, 1),
            ("awake-percent", \.awakePercentMax, 0),
            ("misplaced-percent", \.misplacedPercentMax, 0),
        ]
    }

    /// Keeps the products of costs and counts from overflowing.
    private static let numberMax = 1_000_000

    public static var settingNames: [String] { ["steps"] + numbers.map(\.name) }

    /// Applies a setting of the form `name=value`.
    public mutating func set(_ setting: String) throws(InvalidSetting) {
        func invalid(_ expected: String) -> InvalidSetting {
            InvalidSetting(description: "invalid setting '\(setting)': expected \(expected)")
        }
        let parts = setting.split(separator: "=").map(String.init)
        guard parts.count == 2 else { throw invalid("name=value") }
        if parts[0] == "steps" {
            let names = parts[1].split(separator: ",")
            steps = names.compactMap { ScaleStep(rawValue: String($0)) }
            if steps.count == names.count { return }
            throw invalid("some of " + ScaleStep.allCases.map(\.rawValue).joined(separator: ","))
        }
        guard let number = Self.numbers.first(where: { $0.name == parts[0] }) else {
            throw invalid("one of " + Self.settingNames.joined(separator: ", "))
        }
        guard let value = Int(parts[1]), (number.min...Self.numberMax).contains(value) else {
            throw invalid("a number from \(number.min) to \(Self.numberMax)")
        }
        self[keyPath: number.path] = value
    }
}

extension SimulationOptions {
    /// A few nodes whose 400 groups cost as much as 100,000.
    public init(scaleSeed seed: UInt64) {
        var random = SeededGenerator(seed: seed, subsystem: "scale options")
        var scale = ScaleOptions()
        scale.nodes = random.pick([3, 3, 6, 9])
        (scale.costs.groupWeight, scale.clients) = (250, 8)
        self.init(seed: seed, scale: scale)
        limitElections(to: 4)
    }

    /// Three nodes without faults, whose producers send more than they can take.
    public init(saturationSeed seed: UInt64) {
        var random = SeededGenerator(seed: seed, subsystem: "scale options")
        var scale = ScaleOptions()
        scale.steps = [.load]
        (scale.keyspaces, scale.topics) = (0, 1)
        scale.partitionsPerTopic = random.pick([6, 12])
        scale.budgetDivisor = 128
        (scale.costs.byte, scale.costs.diskByte) = (128, 32)
        // A little slower than the CPUs, so that the node falls behind unless its leaders wait.
        if !seed.isMultiple(of: 4) { scale.costs.slowDiskByte = 400 }
        self.init(seed: seed, scale: scale)
    }

    /// Production's settings on three racks, without random faults.
    private init(seed: UInt64, scale: ScaleOptions) {
        self.init(coreSeed: seed, exchangesDisks: false)
        features = [ScaleWorkload.self]
        racks = 3
        shardsMax = seed.isMultiple(of: 4) ? 2 : 1
        (faults, network, leavesSomeBroken) = ([], .calm, false)
        (faultSeconds, recordPause, clockDrift) = (0, 0, 0)
        level = .newest
        (journalFileBytes, snapshotChunkBytes) = (256 << 10, 256 << 10)
        shard = ShardSettings()
        shard.batchDelayNanoseconds = 2_000_000
        resize(to: scale)
    }

    /// Paces the elections of every shard that has more than `count` groups.
    public mutating func limitElections(to count: Int) { shard.electionsInFlightMax = count }

    /// Replaces `scale`, and the options that follow from it.
    public mutating func resize(to scale: ScaleOptions) {
        self.scale = scale
        (nodes, founders) = (scale.nodes, scale.nodes)
        diskLatency = UInt64(scale.diskMicroseconds) * 1_000
        shard.loadedBytesPerSecond = max(
            1,
            (scale.loadedKibibytesPerSecond << 10) / scale.budgetDivisor
        )
        let budgets: [WritableKeyPath<ShardSettings, Int>] = [
            \.recordMemoryBytes, \.snapshotBytes, \.raft.inflightBytesMax, \.raft.appendBytesMax,
            \.raft.uncommittedBytesMax, \.raft.applyBytesMax,
        ]
        for budget in budgets {
            shard[keyPath: budget] = ShardSettings()[keyPath: budget] / scale.budgetDivisor
        }
    }
}
