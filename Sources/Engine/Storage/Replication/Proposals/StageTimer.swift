internal import MartletEnvironment
public import MartletModel
internal import MartletRaftCore

/// The time that one command spent in one stage on this node.
public struct CommandStage: Sendable, Equatable {
    public enum Kind: Sendable {
        /// From the proposal until this replica learns that the entry is committed.
        case replication

        /// From the entry's arrival in this replica's log until this node's journal has synced it.
        case sync

        /// The state machine's work on the entry.
        case apply
    }

    public var kind: Kind
    public var start: Instant
    public var end: Instant

    /// False if the command was refused or timed out in this stage.
    public var isComplete: Bool

    /// Nil if the command never reached this replica's log.
    public var index: LogIndex?
}

/// Times the stages of the traced commands that this node has proposed to one group.
///
/// It only observes: nothing that it measures affects the replica. A replica has one only while it has
/// traced commands, so other commands pay a nil check per stage.
final class StageTimer {
    private struct Command {
        var sequence: UInt64
        let proposedAt: Instant
        let deadline: Tick
        let durability: Durability
        let report: (CommandStage) -> Void

        /// The entry in this replica's log, and when it arrived there.
        var entry: (index: LogIndex, appendedAt: Instant)?
        var isSynced = false
        var isApplied = false

        func finish(_ kind: CommandStage.Kind, _ start: Instant, _ end: Instant, _ isDone: Bool) {
            let index = entry?.index
            report(
                CommandStage(kind: kind, start: start, end: end, isComplete: isDone, index: index)
            )
        }
    }

    /// Further commands are not timed, which bounds the searches for each entry.
    private static let commandsMax = 128

    private let node: NodeID
    private let clock: any Clock
    private var commands: [Command] = []

    /// When the entries that are being applied were known to be committed.
    private var committedAt = Instant.zero

    init(node: NodeID, clock: any Clock) {
        self.node = node
        self.clock = clock
    }

    func add(
        _ sequence: UInt64,
        deadline: Tick,
        durability: Durability,
        report: @escaping (CommandStage) -> Void
    ) {
        guard commands.count < Self.commandsMax else { return }
        commands.append(
            Command(
                sequence: sequence,
                proposedAt: clock.now,
                deadline: deadline,
                durability: durability,
                report: report
            )
        )
    }

    /// A command that a leader lost is proposed again under a new sequence number.
    func renumber(_ sequence: UInt64, as new: UInt64) {
        guard let position = commands.firstIndex(where: { $0.sequence == sequence }) else { return }
        commands[position].sequence = new
        commands[position].entry = nil
        commands[position].isSynced = false
    }

    func willProcess(_ ready: Ready) {
        if !ready.committed.isEmpty { committedAt = clock.now }
        var missingCount = commands.count { $0.entry == nil }
        for entry in ready.persist?.entries ?? [] where missingCount > 0 && entry.kind == .command {
            guard let header = try? CommandHeader(decoding: entry.payload),
                let position = position(of: header), commands[position].entry == nil
            else { continue }
            commands[position].entry = (entry.index, clock.now)
            if !ready.committed.isEmpty { committedAt = clock.now }
            missingCount -= 1
        }
    }

    func didSync(upTo index: LogIndex) {
        for position in commands.indices where !commands[position].isSynced {
            guard let entry = commands[position].entry, entry.index <= index else { continue }
            commands[position].isSynced = true
            commands[position].finish(.sync, entry.appendedAt, clock.now, true)
        }
    }

    /// Runs `apply`, and times it if the command is traced.
    func timeApply(of header: CommandHeader, _ apply: () -> Void) {
        guard let position = position(of: header) else { return apply() }
        let start = clock.now
        apply()
        let end = clock.now
        commands[position].isApplied = true
        commands[position].finish(.replication, commands[position].proposedAt, committedAt, true)
        commands[position].finish(.apply, start, end, true)
    }

    /// Forgets the commands that are finished or have failed, and the timer itself if none is left.
    func sweep(_ replica: Replica, at tick: Tick) {
        commands.removeAll { command in
            if command.isApplied, command.isSynced { return true }
            if replica.proposals.isOpen(command.sequence) { return false }
            // A majority can commit without this disk, and `Durability.replicated` answers before both.
            let isAnswered = command.isApplied || command.durability == .replicated
            if isAnswered, command.entry != nil, tick < command.deadline { return false }
            // A replica that was quiescent meanwhile cannot tell when the command failed.
            guard tick <= command.deadline.next else { return true }
            let now = clock.now
            if !command.isApplied { command.finish(.replication, command.proposedAt, now, false) }
            if let entry = command.entry, !command.isSynced {
                command.finish(.sync, entry.appendedAt, now, false)
            }
            return true
        }
        if commands.isEmpty { replica.stageTimer = nil }
    }

    private func position(of header: CommandHeader) -> Int? {
        header.origin == node ? commands.firstIndex { $0.sequence == header.sequence } : nil
    }
}
