internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNode
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletPeerWire
internal import MartletStorage
internal import MartletSystemEnvironment

/// What a starting node sees of the other nodes and of stopped nodes' disks.
struct SimulatedMachine: NodeMachine {
    private static let timeout = Duration.milliseconds(200)

    private let parts: ThreadConfined<(node: SimulatedNode, host: NodeHost)>

    init(_ node: SimulatedNode, host: NodeHost) { parts = ThreadConfined((node, host)) }

    func ask(
        _ address: Address,
        tls: PeerTLS?
    ) async -> Result<MemberQuery.Answer, MemberQuery.Failure> {
        let (node, host) = parts.value
        guard let peer = host.cluster.node(named: address.host), let process = peer.process,
            let roster = process.home.roster
        else { return .failure(.failed("connection refused")) }
        let isLost = host.isFaulty && host.options.has(.loss) && Runtime.random(in: 0..<4) == 0
        guard !isLost, peer.isAwake(at: host.now),
            host.network.connectedPeers(of: node).contains(peer.id)
        else {
            host.mark(.joinReplyLost)
            try? await Runtime.sleep(for: Self.timeout)
            return .failure(.failed("timed out"))
        }
        try? await Runtime.sleep(for: .microseconds(Runtime.random(in: 100...20_000)))
        host.monitors.starts.received(roster, on: node)
        return .success(
            MemberQuery.Answer(cluster: process.stored.configuration.cluster, roster: roster)
        )
    }

    /// Simulated nodes are given peer ports to join.
    func memberList(from endpoints: [Address], tls: PeerTLS?) throws -> MemberListResponse {
        throw MemberQuery.Failure.failed("not a client port")
    }

    func openStorage(
        in directory: DataDirectory,
        of configuration: NodeConfiguration,
        cipher: DataCipher?,
        log: Log
    ) throws(CLIError) -> any StoppedStorage {
        let host = parts.value.host
        guard let owner = host.cluster.node(configuration.id) else {
            preconditionFailure("\(directory.path) belongs to no simulated node")
        }
        let stored = try StoredNode(configuration, in: directory, log: log)
        do {
            return StoppedShards(
                shards: try ShardRecovery.all(of: owner, stored, host, host.options),
                disks: owner.volumes.map { owner.groupsDisk(on: $0) }
            )
        } catch {
            throw CLIError(
                failure: "cannot recover \(directory.path)",
                cause: "\(error)",
                fix: "retry"
            )
        }
    }
}

private struct StoppedShards: StoppedStorage {
    let shards: [ShardRecovery]
    let disks: [GroupsDisk]

    var seeded: [RecoveredReplica] { shards[ShardID.home.number].fixed }
    var held: [HeldReplicas] { shards.map(\.held) }
    var isDamaged: Bool { shards.contains { $0.hasDamagedGroups || !$0.damages.isEmpty } }

    func run(_ job: SnapshotJob, on shard: ShardID) -> StorageCompletion? {
        shards[shard.number].snapshots.run(job)
    }

    func run(_ job: JournalJob, on shard: ShardID) -> StorageCompletion? {
        shards[shard.number].journal.run(job)
    }

    func valueReader(at path: String) -> Survivor.ReadValue {
        let readers = ThreadConfined(disks.map { ValueReader(on: $0, in: "groups") })
        return { (handle, files, group, shard) throws(StorageError) in
            try readers.value[shard.number].value(of: handle, in: files, group: group)
        }
    }

    func close() { for shard in shards { _ = shard.journal.seal() } }
}

extension Cluster {
    /// The settings that an operator starts the node with.
    func configuration(of node: SimulatedNode) -> NodeConfiguration {
        let isFounder = founders.contains(node)
        var log = LogSettings()
        log.level = .error
        var configuration = NodeConfiguration(
            name: node.hostName,
            dataDirectory: "\(node.hostName)/data",
            listeners: [],
            peer: node.peerAddress,
            members: (isFounder ? founders : [node]).map {
                .init(name: $0.hostName, peer: $0.peerAddress)
            },
            log: log
        )
        if !isFounder {
            configuration.join = nodes.filter { $0 != node && $0.isAdmitted }.map(\.peerAddress)
        }
        if options.disruptsStarts { configuration.markerFile = "\(node.hostName)/system/marker" }
        configuration.shardCount = node.volumes.count
        configuration.rack = options.rack(ofNode: node.index)
        configuration.region = options.region(ofNode: node.index)
        configuration.forcesNewCluster = node.forcesNewCluster
        return configuration
    }
}

extension SimulatedNode {
    fileprivate var peerAddress: Address { Address(host: hostName, port: 2380) }
}
