internal import MartletController
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// A machine: its disks and clock, which outlast the process, and the process while it runs.
final class SimulatedNode {
    /// The node's position in `Cluster.nodes`.
    let index: Int
    let id: NodeID
    let hostName: String
    let files: MachineFiles
    /// One volume per shard.
    let volumes: [SimulatedVolume]
    var clock: SimulatedClock
    /// Nil unless the node encrypts its disks.
    var keys: SimulatedKeys?
    /// The feature level of the binary that the node starts with.
    var level: FeatureLevel
    /// How often the node was started.
    var starts: UInt64 = 0
    /// Whether the node is a founder, or has joined.
    var isAdmitted: Bool
    var forcesNewCluster = false
    /// The tasks of a process that has not finished its start.
    var startingTasks: TaskScheduler?
    var process: NodeProcess?
    var pausedUntil: UInt64 = 0
    /// Whether events that waited during a pause keep their order.
    var resumesInOrder = true
    /// The step of a turn at which the process crashes next.
    var armedStep: ArmedFaultPoint?
    /// How many more times the process crashes right after starting.
    var crashesLeft = 0
    /// Whether a disk was wiped or rolled back, so that the other nodes must reject this one.
    var hasReplacedDisk = false
    /// Whether the node stays down or partitioned when all other faults end.
    var isLeftBroken = false
    /// Whether the node was removed from the cluster and switched off permanently.
    var isDecommissioned = false
    /// Whether an I/O error was injected since the last start, so that the process may stop.
    var mayStop = false
    /// Whether a disk has lost data that is not repaired yet.
    var isDamaged = false
    /// Whether a fault has ever kept it from reading a value.
    var hasFailedValueRead = false
    /// The end of its `SimulationOptions.valueOutage`; nil until that begins.
    var valueOutageEnd: UInt64?

    init(index: Int, options: SimulationOptions) {
        self.index = index
        id = options.id(ofNode: index)
        hostName = SimulationOptions.hostName(ofNode: index)
        isAdmitted = index < options.founders
        files = MachineFiles(
            random: SeededGenerator(seed: options.seed, subsystem: "files", number: index),
            powerLoss: options.powerLoss
        )
        level = index < options.founders ? options.level : .newest
        volumes = (0..<options.shardCount(ofNode: index)).map { shard in
            let number = index + 100 * shard
            let random = SeededGenerator(seed: options.seed, subsystem: "disk", number: number)
            return SimulatedVolume(
                disk: SimulatedDisk(random: random, powerLoss: options.powerLoss)
            )
        }
        keys = options.encrypts ? SimulatedKeys(seed: options.seed, node: index) : nil
        var random = SeededGenerator(seed: options.seed, subsystem: "clock", number: index)
        clock = SimulatedClock(
            offset: random.between(UInt64(0)...1_000_000_000_000),
            partsPerMillion: random.between(options.clockRates)
        )
    }

    var peerURL: String { "http://\(hostName):2380" }

    var isRunning: Bool { process != nil }

    /// Whether the process runs and is not paused.
    func isAwake(at now: UInt64) -> Bool { process != nil && pausedUntil <= now }

    /// Closes the files of a process that has ended; a power loss also discards what was not synced.
    func stopDisks(losesPower: Bool) {
        for disk in volumes.map(\.disk) + files.disks {
            if losesPower { disk.losePower() } else { disk.restart() }
        }
        files.endFaults()
    }

    /// Cancels every crash that was arranged for the future.
    func disarm() {
        for volume in volumes {
            volume.disk.changesUntilPowerFails = nil
            volume.disk.armed = nil
        }
        armedStep = nil
        crashesLeft = 0
    }

    /// The paths of all files on all volumes.
    var paths: [String] { volumes.flatMap { $0.disk.files.map(\.path) } }
}

// Read-only views of the running process. All are nil while the node is down.
extension SimulatedNode {
    var metadata: MetadataImage? { process?.home.shard.metadata }

    /// The shard that holds the node's replica of the group, if it has one.
    func shard(of group: GroupID) -> Shard? { process?.owner(of: group).shard }

    func status(_ group: GroupID) -> GroupStatus? { shard(of: group)?.status(group) }

    func members(_ group: GroupID) -> GroupMembers? { shard(of: group)?.members(group) }

    func keyspace(_ group: GroupID) -> Keyspace? { shard(of: group)?.keyspace(group)?.keyspace }
}

extension SimulatedNode: Equatable {
    static func == (left: SimulatedNode, right: SimulatedNode) -> Bool { left === right }
}
