import MartletKafkaWire
import MartletModel

@testable import MartletNodeRuntime
@testable import MartletStreams

/// What consumers tell a coordinator, what its log and snapshots hold, and what fronts say to each other
/// about transactions.
///
/// A name takes a byte or two in each of them, and sixteen in memory; a member some hundred.
extension FuzzTarget {
    static let coordinatorTargets: [FuzzTarget] = [
        FuzzTarget("coordinator-log", bytesPerByte: 64, samples: commandSamples, coordinatorLog),
        FuzzTarget("coordinator-chunks", bytesPerByte: 128, samples: chunkSamples, chunksOfState),
        FuzzTarget("consumer-metadata", bytesPerByte: 32, samples: metadataSamples, metadata),
        FuzzTarget("topic-pattern", samples: { patternSamples }, topicPattern),
        FuzzTarget("transaction-note", bytesPerByte: 64, samples: noteSamples, transactionNote),
    ]

    private static func commandSamples() -> [ByteSlice] { CoordinatorSamples.commands.map(\.bytes) }

    private static let state = CoordinatorSamples.commands.reduce(into: CoordinatorState()) {
        if case .deleteGroups = $1 { return }
        $0.apply($1, at: GroupTime(1))
    }

    private static func coordinatorLog(_ input: ByteSlice, _ run: FuzzRun) {
        guard let command = run.decoding({ try? CoordinatorCommand(decoding: input) }) else {
            return
        }
        let again = try? CoordinatorCommand(decoding: command.bytes)
        run.expect(again == command, "\(command) came back changed")
        var state = state
        state.apply(command, at: GroupTime(2))
        lead(state)
    }

    /// What a node does with a state when it is elected.
    private static func lead(_ state: CoordinatorState) {
        _ = GroupCoordinator(term: Term(1), state: state, now: state.time)
        var transactions = TransactionCoordinator(term: Term(1), state: state, now: state.time)
        _ = transactions.passTime(state: state, now: state.time, wallTime: 0)
    }

    private static func chunkSamples() -> [ByteSlice] {
        var writer = ByteWriter()
        for chunk in CoordinatorSamples.chunks(of: state) { writer.lengthPrefixed(chunk) }
        return [writer.slice]
    }

    private static func assemble(_ chunks: [ByteSlice]) -> CoordinatorState? {
        var assembler = CoordinatorAssembler()
        do throws(DecodeError) {
            for chunk in chunks { try assembler.receive(chunk) }
            return assembler.state
        } catch {
            return nil
        }
    }

    /// The input is chunks, each behind its length.
    private static func chunksOfState(_ input: ByteSlice, _ run: FuzzRun) {
        var reader = ByteReader(input)
        var chunks: [ByteSlice] = []
        while let chunk = try? reader.lengthPrefixed() { chunks.append(chunk) }
        guard let state = run.decoding({ assemble(chunks) }) else { return }
        let again = assemble(CoordinatorSamples.chunks(of: state))
        run.expect(again == state, "a coordinator's state came back changed")
        lead(state)
    }

    /// An assignment, and a subscription of version 1 that owns the same.
    private static func metadataSamples() -> [ByteSlice] {
        let assignment = ConsumerAssignment([CoordinatorSamples.place]).bytes
        let topics = ByteSlice([0, 1, 0, 0, 0, 1, 0, 1, UInt8(ascii: "t"), 255, 255, 255, 255])
        return [assignment, .joined([topics, assignment.dropping(2)])]
    }

    private static func metadata(_ input: ByteSlice, _ run: FuzzRun) {
        _ = run.decoding { ConsumerSubscription(input) }
        guard let assignment = run.decoding({ ConsumerAssignment(input) }) else { return }
        run.expect(ConsumerAssignment(assignment.bytes) == assignment, "places came back changed")
    }

    private static let patternSamples: [ByteSlice] = [
        "^orders\\..*$", "(a|b)*a(a|b){9}", "(?i)[a-z_\\d]+?-[^[:upper:]]{1,3}\\b",
    ]

    /// What an expression may cost is bounded by `CoordinatorLimits.patternStatesMax`, not by its length.
    private static func topicPattern(_ input: ByteSlice, _ run: FuzzRun) {
        guard let fresh = try? TopicPattern(input) else { return }
        var used = fresh
        for name: ByteSlice in ["orders.eu", "abababbbaaabab", "A_1-x", "", input] {
            var first = fresh
            run.expect(used.matches(name) == first.matches(name), "earlier names changed \(name)")
        }
    }

    private static func noteSamples() -> [ByteSlice] {
        let question = TransactionPeerRequest(
            kind: .add,
            identity: ProducerIdentity(
                transactionalID: "x",
                producer: ProducerID(9),
                epoch: ProducerEpoch(2)
            ),
            raisesEpoch: false,
            partitions: [CoordinatorSamples.place],
            groups: ["g"]
        )
        let reply = TransactionPeerResponse(.notCoordinator, to: question)
        return [TransactionMessage.request(id: 1, question), .response(id: 1, reply)].map(\.encoded)
    }

    private static func transactionNote(_ input: ByteSlice, _ run: FuzzRun) {
        guard let note = run.decoding({ try? TransactionMessage(decoding: input) }) else { return }
        run.expect(
            (try? TransactionMessage(decoding: note.encoded)) == note,
            "\(note) came back changed"
        )
    }
}
