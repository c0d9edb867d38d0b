internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel

/// Initializes ever new transactional IDs, each of which must get a producer ID of its own.
///
/// Idempotent producers get random IDs, so only these requests exercise a coordinator's counter.
struct ProducerIDRequester: StreamsClient {
    private var requestsLeft = 60
    private var request: UInt64?

    mutating func wake(_ world: inout StreamsWorld) {
        guard request == nil, requestsLeft > 0, world.random.happens(permille: 100) else { return }
        let id = ByteSlice("one-off \(world.newNumber())")
        let demand = InitProducerIDRequest(transactionalID: id, transactionTimeoutMs: 1_000)
        request = world.ask(.coordinator(CoordinatorKey(name: id, isTransactional: true), demand))
    }

    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        request = nil
        guard case .coordinator(let answer as InitProducerIDResponse, .none) = answer else {
            return
        }
        requestsLeft -= 1
        try world.given(ProducerID(answer.producerID), ProducerEpoch(answer.producerEpoch))
    }

    func unfinished(in world: StreamsWorld) -> String? { nil }
}
