internal import MartletModel
public import MartletStorage
public import MartletStreams

extension CommandKind {
    /// A `CoordinatorCommand`.
    public static let coordinate = CommandKind(72)

    /// A `ShareGroupCommand`.
    public static let coordinateShareGroup = CommandKind(73)
}

/// The replicated state of a group and transaction coordinator.
final class CoordinatorMachine: ReplicatedStateMachine {
    private(set) var state: CoordinatorState
    private let output: EffectBuffer

    init(_ state: CoordinatorState, output: EffectBuffer) {
        self.state = state
        self.output = output
    }

    /// A coordinator decides by which members are alive, which its successor must decide anew.
    var traits: MachineTraits { MachineTraits(isReadOnFollowers: false, isBoundToTerm: true) }

    var time: GroupTime? { state.time }

    func apply(_ command: CommittedCommand, in replica: Replica) {
        // A command that does not decode is skipped, on every replica alike.
        do throws(DecodeError) {
            try state.apply(command.header, command.body)
        } catch {
            if let waiter = command.waiter { output.complete(waiter, .refused(.malformedCommand)) }
            return
        }
        if let waiter = command.waiter { output.complete(waiter, .streams(.coordinated)) }
    }

    func mayThrottle(_ payload: ByteSlice) -> Bool {
        let body = CommandHeader.body(of: payload)
        if (try? CommandHeader(decoding: payload).kind) == .coordinateShareGroup {
            return (try? ShareGroupCommand(decoding: body))?.kind == .upsert
        }
        return (try? CoordinatorCommand(decoding: body))?.mayThrottle ?? true
    }

    func snapshot() -> any MachineSnapshot { state }

    func restore(from snapshot: any MachineSnapshot, in replica: Replica) -> Bool {
        guard let restored = snapshot as? CoordinatorState else { return false }
        state = restored
        return true
    }
}

extension CoordinatorCommand {
    /// False for deletions and for the end of a transaction, on which read-committed consumers wait.
    fileprivate var mayThrottle: Bool {
        switch self {
        case .commitOffsets, .pendOffsets: true
        case .storeGroup(_, let record): !record.members.isEmpty
        case .changeConsumers(_, let change): !change.changed.isEmpty
        case .storeTransaction(_, let record): record.phase == .empty || record.phase == .ongoing
        case .deleteGroups, .deleteOffsets, .expireOffsets, .endOffsets, .takeProducers,
            .forgetTransaction, .forgetProducers, .advanceTime:
            false
        }
    }
}

extension CoordinatorState: MachineSnapshot {}

extension CoordinatorState {
    /// Applies a log entry.
    mutating func apply(_ header: CommandHeader, _ body: ByteSlice) throws(DecodeError) {
        if header.kind == .coordinateShareGroup {
            apply(sharing: try ShareGroupCommand(decoding: body), at: header.time)
        } else {
            apply(try CoordinatorCommand(decoding: body), at: header.time)
        }
    }
}
