public import MartletModel
internal import MartletPeerWire
internal import MartletStorage

/// Decodes the peer frames that arrive on one shard, and passes each item to the shard and component it is for.
public final class PeerInbox {
    private unowned let plane: ControlPlane
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let output: any ControlPlaneOutput

    /// The current frame's input for each other shard, indexed by shard.
    private var forwarded: [[PeerInput]]

    /// The note that precedes the current frame's next heartbeat.
    private var witnessed: ShardWatermarks?

    /// The first bytes of the notes that this shard's fronts route themselves; others go to the home shard.
    public var localNoteKinds: [UInt8] = []

    /// Handles `GroupMessage.recordCopy`, which belongs to the partition service.
    public var receiveRecordCopy: (ByteSlice, NodeID) throws(DecodeError) -> Void = { _, _ in }

    /// Handles `GroupMessage.valueRepair`, which belongs to the keyspace service.
    public var receiveValueRepair: (ByteSlice, NodeID) throws(DecodeError) -> Void = { _, _ in }

    init(
        _ plane: ControlPlane,
        engine: ReplicationEngine,
        cluster: ClusterState,
        output: any ControlPlaneOutput
    ) {
        self.plane = plane
        self.engine = engine
        self.cluster = cluster
        self.output = output
        forwarded = Array(repeating: [], count: cluster.map.count)
    }

    /// Handles a frame up to its first malformed item, which is reported.
    ///
    /// Removed nodes are ignored.
    public func receive(_ frame: ByteSlice, from node: NodeID, isVerified: Bool) {
        guard !cluster.removedNodes.contains(node) else { return }
        do throws(DecodeError) {
            var reader = try PeerFrameReader(frame, isSound: isVerified)
            guard reader.source == node else { throw .malformed("frame has the wrong source node") }
            while let item = try reader.next() { try route(item, from: node) }
        } catch {
            engine.context.report(.malformedFrame(from: node, "\(error)"))
        }
        finishFrame(of: node)
    }

    /// Handles the part of a frame that another shard has passed on.
    func receive(_ inputs: [PeerInput], from node: NodeID) {
        guard !cluster.removedNodes.contains(node) else { return }
        for input in inputs { handle(input, from: node) }
        finishFrame(of: node)
    }

    private func finishFrame(of node: NodeID) {
        witnessed = nil
        for shard in forwarded.indices where !forwarded[shard].isEmpty {
            output.send(.peerInput(forwarded[shard], from: node), to: ShardID(shard))
            forwarded[shard] = []
        }
    }

    private func handle(_ input: PeerInput, from node: NodeID) {
        switch input {
        case .forNode(let item):
            do throws(DecodeError) { try route(item, from: node) } catch {
                engine.context.report(.malformedFrame(from: node, "\(error)"))
            }
        case .heartbeat(let heartbeat):
            if plane.monitor.receiveHeartbeat(from: node, boots: heartbeat.boots) {
                plane.leaders.announceAll(to: node)
            }
            plane.disks.check(heartbeat, from: node)
        case .item(.leads(let group, let term)): plane.leaders.note(node, leads: group, in: term)
        case .item(.note(let note)):
            do throws(DecodeError) { try handle(note: note, from: node) } catch {
                engine.context.report(.malformedFrame(from: node, "\(error)"))
            }
        case .item(let item):
            guard let group = item.group else { return }
            if !cluster.local.isRegistered, let replica = engine.replicas[group],
                cluster.withholds(replica, on: engine.context.node)
            {
                return
            }
            engine.receive(item, for: group, from: node)
        }
    }

    private func handle(note: ByteSlice, from node: NodeID) throws(DecodeError) {
        switch ShardNoteKind(of: note) {
        case .diskPressure: plane.monitor.receive(diskPressure: note, from: node)
        case .inSyncReplicas: plane.inSync.receive(note, from: node)
        case .snapshotRequest where engine.peers.isEnabled:
            try plane.restorer.receive(note, from: node)
        case .recordCopy where engine.peers.isEnabled: try receiveRecordCopy(note, node)
        case .valueRepair where engine.peers.isEnabled: try receiveValueRepair(note, node)
        case .leaderRequest: try plane.leaderRequests.receive(note, from: node)
        case .sleptTime: engine.sleep.adopt(try SleptTimeNote(decoding: note).record)
        case _: return
        }
    }

    private func route(_ item: PeerItem, from node: NodeID) throws(DecodeError) {
        if let group = item.group {
            let owner = cluster.owner(of: group)
            if case .leads = item, owner != .home { send(.item(item), from: node, to: .home) }
            return send(.item(item), from: node, to: owner)
        }
        switch item {
        case .note(let note) where !note.isEmpty && localNoteKinds.contains(note[0]):
            if plane.disks.isConfirmed { output.deliver(note, from: node) }
        case _ where !cluster.isHome: send(.forNode(item), from: node, to: .home)
        case .nodeHeartbeat(let heartbeat):
            let heartbeats = plane.disks.receive(heartbeat, witnessed: witnessed.take(), from: node)
            for (shard, heartbeat) in heartbeats.enumerated() {
                send(.heartbeat(heartbeat), from: node, to: ShardID(shard))
            }
        case .watermark(let watermark): plane.disks.learn(watermark, of: node)
        case .note(let note): try route(note: note, from: node)
        case _: preconditionFailure("every other item names a group")
        }
    }

    private func route(note: ByteSlice, from node: NodeID) throws(DecodeError) {
        switch ShardNoteKind(of: note) {
        case .ownWatermarks: plane.disks.learn(try ShardWatermarks(decoding: note), of: node)
        case .witnessedWatermarks: witnessed = try ShardWatermarks(decoding: note)
        case .diskPressure, .inSyncReplicas:
            for shard in cluster.map.shards { send(.item(.note(note)), from: node, to: shard) }
        case .snapshotRequest, .recordCopy, .valueRepair, .leaderRequest, .sleptTime:
            var reader = ByteReader(note)
            try reader.skip(1)
            send(
                .item(.note(note)),
                from: node,
                to: cluster.owner(of: GroupID(try reader.integer()))
            )
        case .impairedReplicas: try plane.impairments.receive(note, from: node)
        case .supportedLevel, .finalizeLevel: try plane.upgrade.receive(note, from: node)
        case .controlVoters: try plane.voters.receive(note)
        case .groupLoads: plane.loads.receive(try LoadReport(decoding: note), from: node)
        case nil: if plane.disks.admits(note) { output.deliver(note, from: node) }
        }
    }

    private func send(_ input: PeerInput, from node: NodeID, to shard: ShardID) {
        if shard == cluster.shard {
            handle(input, from: node)
        } else {
            forwarded[shard.number].append(input)
        }
    }
}

extension PeerItem {
    /// The group that the item is for; nil if it is for the node.
    fileprivate var group: GroupID? {
        switch self {
        case .nodeHeartbeat, .watermark, .note: nil
        case .leads(let group, _), .raft(let group, _), .proposal(let group, _),
            .proposalRefused(let group, _, _), .proposalReturned(let group, _, _),
            .read(let group, _, _), .readReply(let group, _, _),
            .witnessedReadReply(let group, _, _, _), .snapshotChunk(let group, _),
            .snapshotProgress(let group, _):
            group
        }
    }
}
