internal import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Detects rolled-back journals: this shard's through its peers, and on the home shard, the peers' own.
public final class DiskVerifier {
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let requests: ControlRequests
    private let output: any ControlPlaneOutput
    private var rollbackGuard: DiskRollbackGuard

    /// A random number that identifies this start of the node in heartbeats.
    private let start: UInt64

    /// On the home shard: what was seen of other nodes, and what this node's other shards last reported.
    private var peers = PeerWatermarks()
    private var ownShards: ShardWatermarks

    /// On the home shard: the data directory that each node, including this one, has in the control log.
    public private(set) var registered: [NodeID: Incarnation] = [:]

    /// On other shards: the batch that was last reported to the home shard.
    private var reportedBatch: UInt64 = 0

    /// The first byte of the notes that acknowledge and change nothing, and so need no confirmed journal.
    public var exemptNoteKind: UInt8?

    init(
        _ engine: ReplicationEngine,
        cluster: ClusterState,
        requests: ControlRequests,
        output: any ControlPlaneOutput,
        watermark: DiskWatermark,
        start: UInt64
    ) {
        self.engine = engine
        self.cluster = cluster
        self.requests = requests
        self.output = output
        self.start = start
        rollbackGuard = DiskRollbackGuard(watermark: watermark)
        ownShards = ShardWatermarks(incarnation: watermark.incarnation)
        updateMessenger()
    }

    /// The watermark of this shard's journal.
    public var watermark: DiskWatermark { rollbackGuard.watermark }

    /// Whether peers have confirmed the journal; until then the shard neither votes nor acknowledges.
    public var isConfirmed: Bool { rollbackGuard.isConfirmed }

    /// The highest watermark that the home shard has seen of another node's journal.
    public func witnessedWatermark(of node: NodeID, shard: ShardID) -> DiskWatermark? {
        guard var watermark = peers.heard(of: node)?.watermark else { return nil }
        if shard != .home { watermark.batch = peers.shards(of: node)?[shard] ?? 0 }
        return watermark
    }

    /// The journal is durable up to `batch`.
    public func advance(to batch: UInt64) {
        rollbackGuard.advance(to: batch)
        updateMessenger()
    }

    /// Sends a front's note; until the journal is confirmed, only an exempt one goes, with a heartbeat.
    public func send(_ note: ByteSlice, to node: NodeID) {
        if isConfirmed {
            engine.peers.send(.note(note), to: node)
        } else if admits(note) {
            sendHeartbeat(to: node, followedBy: [.note(note)])
        }
    }

    /// Whether the fronts may send or receive this note.
    func admits(_ note: ByteSlice) -> Bool {
        isConfirmed || cluster.isHome && !note.isEmpty && note[0] == exemptNoteKind
    }

    func tick() {
        confirmIfPossible()
        guard !cluster.isHome, watermark.batch > reportedBatch else { return }
        reportedBatch = watermark.batch
        output.send(.durable(batch: watermark.batch), to: .home)
    }

    func check(_ heartbeat: PeerHeartbeat, from node: NodeID) {
        guard let witnessed = heartbeat.witnessed else { return }
        if rollbackGuard.check(witnessed, by: node, isForCurrentStart: heartbeat.isForCurrentStart)
        {
            return confirmIfPossible()
        }
        updateMessenger()
        guard witnessed.incarnation == watermark.incarnation else {
            return reject(
                "was wiped or replaced: node \(node) knows this node with a different one. If you are "
                    + "rebuilding the cluster under the same names, stop all of its old nodes, and start "
                    + "this one with an empty --data-dir again. If a majority was wiped, keep that node's "
                    + "data and see docs/operations/recovery.md#lost-quorum"
            )
        }
        let journal =
            cluster.map.count == 1 ? "its journal" : "the journal of shard \(cluster.shard)"
        reject(
            "was rolled back or truncated: \(journal) ends at batch \(watermark.batch), but "
                + "node \(node) has seen batch \(witnessed.batch)"
        )
    }

    private func reject(_ finding: String) {
        engine.context.stop(
            .diskRefused(
                "the data directory \(finding). A member that has lost votes and acknowledged writes "
                    + "cannot rejoin. Replace it with a new member: martlet cluster replace "
                    + "NAME HOST:PORT, then start the node with --join and an empty --data-dir"
            )
        )
    }

    private func confirmIfPossible() {
        let context = engine.context
        guard !isConfirmed, !context.isStopped, cluster.isReady else { return }
        rollbackGuard.confirmIfPossible(
            at: context.tick,
            voters: votersToAsk,
            members: membersToAwait,
            own: context.node,
            patience: context.settings.raft.electionTicks
        )
        guard isConfirmed else { return }
        updateMessenger()
        for replica in engine.replicas { engine.replicas.touch(replica) }
    }

    /// The nodes that may have relied on this one.
    private var votersToAsk: [NodeID] {
        guard cluster.local.announcedVoters.isEmpty else { return cluster.local.announcedVoters }
        let voters = cluster.controlConfiguration.voters
        return voters.isEmpty ? cluster.peers : voters.map { NodeID($0.number) }
    }

    /// The nodes that may vote with this one in other groups; with outdated metadata, any peer may.
    private var membersToAwait: [NodeID] {
        guard cluster.local.announcedVoters.isEmpty else { return cluster.peers }
        return cluster.image.votingMembers.filter { !cluster.image.controlVoters.contains($0) }
    }

    private func updateMessenger() {
        engine.peers.isEnabled = isConfirmed
        guard watermark.isKnown else { return }
        var item = PeerItem.watermark(watermark)
        if !cluster.isHome {
            ownShards.raise(cluster.shard, to: watermark.batch)
            item = .note(ownShards.encoded(as: .ownWatermarks))
        }
        engine.peers.watermark = PeerMessenger.Watermark(batch: watermark.batch, item: item)
    }
}

// The home shard's part: it exchanges heartbeats for the whole node.
extension DiskVerifier {
    func sendHeartbeat(to node: NodeID, followedBy notes: [PeerItem] = []) {
        var items: [PeerItem] = []
        if !ownShards.batches.isEmpty { items.append(.note(ownShards.encoded(as: .ownWatermarks))) }
        if let shards = peers.shards(of: node), !shards.batches.isEmpty {
            items.append(.note(shards.encoded(as: .witnessedWatermarks)))
        }
        let boots = engine.context.boots
        let heartbeat = NodeHeartbeat(
            boots: boots,
            start: start,
            watermark: watermark,
            heard: peers.heard(of: node)
        )
        engine.peers.sendHeartbeat(items + [.nodeHeartbeat(heartbeat)] + notes, to: node)
    }

    /// Records a peer's heartbeat, and returns the heartbeat for each shard of this node.
    func receive(
        _ heartbeat: NodeHeartbeat,
        witnessed shards: ShardWatermarks?,
        from node: NodeID
    ) -> [PeerHeartbeat] {
        // A node that has just started waits for the answer.
        if peers.learn(heartbeat.watermark, of: node, start: heartbeat.start) {
            sendHeartbeat(to: node)
        }
        if let shards, shards.incarnation == watermark.incarnation,
            shards.batches.count >= cluster.map.count
        {
            let count = shards.batches.count + 1
            reject("was rolled back: node \(node) has seen it with \(count) shards")
        }
        return cluster.map.shards.map { shard in
            var witnessed = heartbeat.heard?.watermark
            if shard != .home { witnessed?.batch = shards?[shard] ?? 0 }
            return PeerHeartbeat(
                boots: heartbeat.boots,
                witnessed: witnessed,
                isForCurrentStart: heartbeat.heard?.start == start
            )
        }
    }

    func learn(_ watermark: DiskWatermark, of node: NodeID) { peers.learn(watermark, of: node) }

    func learn(_ shards: ShardWatermarks, of node: NodeID) { peers.learn(shards, of: node) }

    func noteDurable(_ batch: UInt64, on shard: ShardID) { ownShards.raise(shard, to: batch) }

    func learn(from record: NodeRecord) {
        if record.watermark.isKnown { registered[record.id] = record.watermark.incarnation }
        guard record.id != engine.context.node else { return }
        peers.register(record.watermark, shardBatches: record.shardBatches, of: record.id)
    }

    /// Learns from registrations in the control group's log, whether or not they are committed.
    ///
    /// After a restart of all nodes nothing is committed until they have confirmed each other's disks.
    func learn(from log: [Entry]) {
        for entry in log where entry.kind == .command {
            guard let kind = try? CommandHeader(decoding: entry.payload).kind,
                kind == .registerNode,
                case .nodeRegistered(let record)? = try? ClusterRecord(
                    kind,
                    decoding: CommandHeader.body(of: entry.payload)
                )
            else { continue }
            learn(from: record)
        }
    }

    /// On the control leader, replicates the watermarks of a silent node.
    ///
    /// It may return with an older copy after all nodes that saw those watermarks have restarted.
    func replicateWatermarks(of node: NodeID) {
        let image = cluster.image
        guard !image.isFounded || image.member(node) != nil, var record = image.node(node),
            let watermark = peers.heard(of: node)?.watermark,
            watermark.incarnation == record.watermark.incarnation
        else { return }
        let batches = peers.shards(of: node)?.batches ?? []
        guard watermark.batch > record.watermark.batch || batches != record.shardBatches else {
            return
        }
        record.watermark = watermark
        record.shardBatches = batches
        requests.propose(.nodeRegistered(record))
    }
}
