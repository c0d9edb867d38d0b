public import MartletController
public import MartletModel
public import MartletStorage

/// The control group's state machine, which holds the cluster's metadata.
final class ControlMachine: ReplicatedStateMachine {
    private(set) var controller: Controller

    /// Increases with every change of the members.
    private(set) var membersVersion: UInt64 = 1

    /// Increases with every change.
    private(set) var version: UInt64 = 1

    private unowned let plane: ControlPlane

    init(_ image: MetadataImage, plane: ControlPlane) {
        controller = Controller(image: image)
        self.plane = plane
    }

    func apply(_ command: CommittedCommand, in replica: Replica) {
        var delta: MetadataDelta?
        // A record that does not decode is skipped, on every replica alike.
        if let record = try? ClusterRecord(command.header.kind, decoding: command.body) {
            delta = controller.apply(record)
            if delta == .members { membersVersion += 1 }
            version += 1
        }
        plane.didApply(delta, of: command)
    }

    func snapshot() -> any MachineSnapshot { controller.image }

    func restore(from snapshot: any MachineSnapshot, in replica: Replica) -> Bool {
        guard let image = snapshot as? MetadataImage else { return false }
        controller = Controller(image: image)
        membersVersion += 1
        version += 1
        plane.didRestoreMetadata(in: replica)
        return true
    }

    /// The leader rejects a learner's promotion before it has caught up, and a node that is too old.
    func validate(_ payload: ByteSlice, in replica: Replica) -> Refusal? {
        guard replica.isLeader, let kind = try? CommandHeader(decoding: payload).kind,
            kind == .promoteMember || kind == .registerNode,
            var record = try? ClusterRecord(kind, decoding: CommandHeader.body(of: payload))
        else { return nil }
        if case .withFields(_, let plain) = record { record = plain }
        switch record {
        case .memberPromoted(let id) where controller.image.member(id)?.isLearner == true:
            return plane.census.isReadyForPromotion(id) ? nil : .learnerNotReady
        case .nodeRegistered(let node):
            return controller.image.takes(node.level, of: node.id) ? nil : .olderNodes
        case _: return nil
        }
    }

    func mayThrottle(_ payload: ByteSlice) -> Bool {
        guard let kind = try? CommandHeader(decoding: payload).kind else { return true }
        let record = try? ClusterRecord(kind, decoding: CommandHeader.body(of: payload))
        return record?.mayThrottle(in: controller.image) ?? true
    }

    func didOpen(_ replica: Replica) { plane.cluster.attach(self, replica) }
}

extension MetadataImage: MachineSnapshot {
    /// The image as the control group's snapshots store it.
    public var encoded: ByteSlice { MetadataLayouts.snapshot.encode(StoredMetadata(self)) }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        self = try MetadataLayouts.snapshot.decode(bytes).restored()
    }
}
