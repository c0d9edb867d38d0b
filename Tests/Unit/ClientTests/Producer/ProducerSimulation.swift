import MartletClientCore
import MartletKafkaWire
import MartletModel
import NIOCore
import Testing

@testable import MartletClient

/// A `ProducerState` in virtual time, with brokers that answer when the test says so.
struct ProducerSimulation {
    /// A partition's log, with the rules by which Kafka deduplicates one producer's batches.
    struct Log {
        var values: [Int] = []
        private var identity: ProducerIdentity?
        private var kept: [(sequence: Int32, count: Int, offset: Int)] = []

        mutating func append(_ part: ProduceCall.Part) throws -> ProduceResponse.Partition {
            if let identity, identity.id == part.identity.id, identity != part.identity {
                guard part.identity.epoch > identity.epoch else {
                    return .init(errorCode: .invalidProducerEpoch)
                }
                guard part.sequence == 0 else { return .init(errorCode: .outOfOrderSequenceNumber) }
            }
            if identity != part.identity { (identity, kept) = (part.identity, []) }
            let count = part.records.count
            if let original = kept.first(where: {
                $0.sequence == part.sequence && $0.count == count
            }) {
                return .init(baseOffset: Int64(original.offset))
            }
            if let last = kept.last, last.sequence + Int32(last.count) != part.sequence {
                return .init(errorCode: .outOfOrderSequenceNumber)
            }
            let offset = values.count
            kept = kept.suffix(4) + [(part.sequence, count, offset)]
            values += try part.records.decoded().compactMap { Int($0.value?.text ?? "") }
            return .init(baseOffset: Int64(offset))
        }
    }

    var state: ProducerState
    var now = NIODeadline.uptimeNanoseconds(1_000_000_000)
    var leaders: [Int32]
    var logs: [Log]
    var inFlight: [ProduceCall] = []
    private(set) var disconnected: [Int32] = []
    private(set) var deliveries: [Delivery] = []
    private var epoch: Int32 = 0
    private var lastProducerID: Int64 = 0

    init(
        _ configuration: ProducerConfiguration,
        partitions: Int = 1,
        acquire: @escaping @Sendable () -> Bool = { true }
    ) throws {
        let retry = RetryControl(
            delay: { _ in .milliseconds(50) },
            recordCall: {},
            acquire: acquire
        )
        state = ProducerState(configuration, isTransactional: false, retry: retry)
        leaders = [Int32](repeating: 1, count: partitions)
        logs = [Log](repeating: Log(), count: partitions)
        try append()
        poll()
    }

    /// Appends a record whose value is its index in `deliveries`, and returns whether it was accepted.
    @discardableResult
    mutating func append(to partition: Int32? = nil) throws -> Bool {
        let record = ProducedRecord(
            value: ByteSlice("\(deliveries.count)"),
            timestamp: 0,
            partition: partition
        )
        let now = now
        let step = try state.append(
            record,
            to: "t",
            AppendOptions(codec: .none),
            hasLookedUp: false
        ) { now }
        guard case .accepted(let delivery, _) = step else { return false }
        deliveries.append(delivery)
        return true
    }

    /// Advances the time, answers metadata and producer ID requests, and collects Produce requests.
    mutating func poll(after delay: TimeAmount = .zero) {
        now = now + delay
        let plan = state.poll(at: now)
        inFlight += plan.calls
        disconnected += plan.disconnect
        for completion in plan.completions { completion.result.fulfill(completion.outcome) }
        if plan.metadata != nil {
            epoch += 1
            let partitions = leaders.enumerated().map {
                MetadataResponse.Partition(index: Int32($0), leaderID: $1, leaderEpoch: epoch)
            }
            let response = MetadataResponse(topics: [.init(name: "t", partitions: partitions)])
            state.receive(metadata: .success(response), at: now)
        }
        if plan.requestsIdentity {
            lastProducerID += 1
            state.receive(
                identity: .success(ProducerIdentity(id: lastProducerID, epoch: 0)),
                at: now
            )
        }
        if plan.metadata != nil || plan.requestsIdentity { poll() }
    }

    /// Has the oldest request processed, or rejected with the code that `fault` gives for a batch.
    mutating func respond(
        losingResponse: Bool = false,
        fault: (ProduceCall.Part) -> KafkaErrorCode? = { _ in nil }
    ) throws {
        guard !inFlight.isEmpty else { return }
        let call = inFlight.removeFirst()
        var outcomes: [AttemptOutcome] = []
        for part in call.parts {
            let index = part.queue.partition
            let code = leaders[index] == call.node ? fault(part) : .notLeaderOrFollower
            let answer =
                try code.map { ProduceResponse.Partition(errorCode: $0) }
                ?? logs[index].append(part)
            outcomes.append(AttemptOutcome(answer, for: part.partition))
        }
        if losingResponse {
            outcomes = call.outcomes(.failure(MartletError(kafka: .connectionLost)))
        }
        state.receive(outcomes, of: call, at: now)
        poll()
    }

    mutating func loseRequest() {
        guard !inFlight.isEmpty else { return }
        let call = inFlight.removeFirst()
        state.receive(call.outcomes(.failure(MartletError(kafka: .timedOut))), of: call, at: now)
        poll()
    }

    /// Answers everything without faults until the buffer is empty.
    mutating func drain() throws {
        for _ in 0..<10_000 where state.accumulator.byteCount > 0 || !inFlight.isEmpty {
            poll(after: inFlight.isEmpty ? .milliseconds(50) : .zero)
            try respond()
        }
        poll()
        try #require(state.accumulator.byteCount == 0)
    }
}
