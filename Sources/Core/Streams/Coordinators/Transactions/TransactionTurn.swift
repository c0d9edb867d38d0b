internal import MartletModel

/// The inputs and accumulated outputs of one call to the coordinator.
struct TransactionTurn {
    let state: CoordinatorState
    let now: GroupTime

    /// The time in Unix milliseconds, on which no decision depends; −1 if unavailable.
    let wallTime: Int64
    var effects: [TransactionEffect] = []
    var proposals: [(command: CoordinatorCommand, change: PendingTransition)] = []

    init(state: CoordinatorState, now: GroupTime, wallTime: Int64) {
        self.state = state
        self.now = now
        self.wallTime = wallTime
    }

    mutating func answer(_ waiter: CoordinatorWaiter, _ answer: TransactionAnswer) {
        effects.append(.answer(waiter, answer))
    }

    mutating func propose(_ command: CoordinatorCommand, then change: PendingTransition) {
        proposals.append((command, change))
    }
}

/// The action to complete when a proposal's outcome is reported.
enum PendingTransition: Sendable, Equatable {
    case transaction(TransactionStep)
    case producers(count: Int64)
    case forgotten
}

/// A proposed record and the response to send once it is applied.
struct TransactionStep: Sendable, Equatable {
    let id: ByteSlice
    let record: TransactionRecord
    let waiter: CoordinatorWaiter?
    let answer: TransactionAnswer
}

extension TransactionAnswer {
    /// Returns the error response of the same kind.
    func refused(_ error: CoordinatorError) -> TransactionAnswer {
        switch self {
        case .initProducer: .initProducer(ProducerAnswer(error: error))
        case .add: .add(error)
        case .verify(let results):
            .verify(results.map { PartitionResult(place: $0.place, error: error) })
        case .end: .end(ProducerAnswer(error: error))
        case .describe: .describe(error, nil)
        case .markersWritten, .list: self
        }
    }
}
