internal import DequeModule
internal import MartletModel

/// A leader's pending ReadIndex requests (thesis §6.4).
///
/// Reads that arrive between two rounds share the second. Several rounds can be open, and
/// confirming one also confirms all earlier ones.
struct ReadQueue: Sendable {
    private struct Round {
        let number: UInt64
        var reads: ReadableRound
    }

    /// The reads not yet assigned to a round, oldest first.
    private(set) var waiting: [ReadRequest] = []

    private var open = Deque<Round>()

    /// The last round's number; counts from 1 in each term.
    private(set) var lastNumber: UInt64 = 0

    var canOpenRound: Bool { !waiting.isEmpty && open.count < Limits.readRoundsMax }

    var isIdle: Bool { waiting.isEmpty && open.isEmpty }

    /// The newest round that waits for answers.
    var openRound: ReadRound? { open.last.map { ReadRound($0.number) } }

    mutating func add(_ request: ReadRequest) { waiting.append(request) }

    /// Moves the waiting reads into a new round with read index `index`; requires `canOpenRound`.
    mutating func beginRound(at index: LogIndex) {
        lastNumber += 1
        open.append(
            Round(number: lastNumber, reads: ReadableRound(index: index, requests: waiting))
        )
        waiting.removeAll(keepingCapacity: true)
    }

    /// Moves all rounds through `number`, which a quorum has confirmed, to `readable`.
    mutating func confirm(upTo number: UInt64, into readable: inout [ReadableRound]) {
        while let round = open.first, round.number <= number {
            readable.append(round.reads)
            open.removeFirst()
        }
    }

    /// All reads that have not been answered, oldest first.
    var unanswered: [ReadRequest] { open.flatMap(\.reads.requests) + waiting }
}
