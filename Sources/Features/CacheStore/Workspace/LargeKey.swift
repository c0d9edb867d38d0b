internal import MartletBytes
internal import MartletRESPWire

/// A key that stays at its owner, which rehearses the unit's commands on it and applies them at the end.
///
/// A run gets the rehearsed replies for as long as it issues the same commands in the same order.
final class LargeKey {
    /// A rehearsal and the run after it take about as long as copying this many bytes.
    private static let bytesPerRehearsal = 64 << 10
    private static let rehearsalsMin = 4

    private struct Call {
        let step: ByteSlice
        let command: Command

        /// Empty until the step has been rehearsed.
        var reply = ByteSlice.empty

        /// The step that repeats the call's effect; nil if it has none.
        var write: ByteSlice? {
            guard command.signature.access.contains(.write), !reply.isErrorReply else { return nil }
            guard command == .spop else { return step }
            // The owner would choose other members next time.
            let popped = reply.decoded
            let members = popped.bytes.map { [$0] } ?? popped.elements.compactMap(\.bytes)
            return members.isEmpty ? nil : KeyProgram.step(.srem, members, in: .two)
        }
    }

    private let byteCount: Int
    private var calls: [Call] = []

    /// How many of `calls` the current run has issued, and how many have replies.
    private var (issuedCount, answeredCount) = (0, 0)
    private var rehearsalCount = 0
    private(set) var hasIssuedWrites = false

    /// The `Store.workBytes` of the latest rehearsal, which are at least those of `writes`.
    private(set) var work = 0

    init(byteCount: Int) { self.byteCount = byteCount }

    var needsRehearsal: Bool { issuedCount > answeredCount }

    var isCheaperToCopy: Bool {
        rehearsalCount >= max(Self.rehearsalsMin, byteCount / Self.bytesPerRehearsal)
    }

    var heldBytes: Int {
        calls.reduce(0) { $0 + $1.step.count + $1.reply.count + Container.elementOverheadBytes }
    }

    /// The program of the run's writes; the run must have got all replies.
    var writes: ByteSlice { Self.program(calls[..<issuedCount].compactMap(\.write)) }

    /// The program that restores the state after the answered calls, and then makes the others.
    var rehearsal: ByteSlice {
        Self.program(
            calls[..<answeredCount].compactMap(\.write)
                + calls[answeredCount..<issuedCount].map(\.step)
        )
    }

    func beginRun() { (issuedCount, hasIssuedWrites) = (0, false) }

    /// Returns nil if the step has to be rehearsed.
    func issue(_ step: ByteSlice, of command: Command) -> ByteSlice? {
        defer { issuedCount += 1 }
        if command.signature.access.contains(.write) { hasIssuedWrites = true }
        if issuedCount < answeredCount, calls[issuedCount].step == step {
            return calls[issuedCount].reply
        }
        answeredCount = min(answeredCount, issuedCount)
        calls.removeLast(calls.count - issuedCount)
        calls.append(Call(step: step, command: command))
        return nil
    }

    /// Takes the elements of the reply to `rehearsal`, and returns false if they answer no further call.
    func receive(_ elements: [Reply]) -> Bool {
        let repeatedCount = calls[..<answeredCount].count { $0.write != nil }
        let replies = elements.dropFirst(1 + repeatedCount).prefix(issuedCount - answeredCount)
        for reply in replies {
            calls[answeredCount].reply = reply.bytes?.compacted ?? .empty
            answeredCount += 1
        }
        work = Int(clamping: elements.first?.integer ?? 0)
        rehearsalCount += 1
        return !replies.isEmpty
    }

    private static func program(_ steps: [ByteSlice]) -> ByteSlice {
        var writer = ByteWriter()
        for step in steps { writer.slice(step) }
        return writer.slice
    }
}
