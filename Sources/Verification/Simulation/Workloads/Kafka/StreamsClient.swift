internal import Bytes
internal import Checkers
internal import Coordinators
internal import Groups
internal import Model
internal import Streams

/// What Kafka's clients ask, as the front hands it on: no wire, no connections.
///
/// Partitions are those of the run's one topic; a coordinator is found by a name.
enum StreamsRequest {
    case append(partition: Int, ByteSlice, once: Durability = .synced)
    case fetch(FetchCall)
    case change(partition: Int, PartitionCommand)
    case coordinate(ByteSlice, GroupRequest)
    case transact(ByteSlice, TransactionRequest)
}

struct FetchCall {
    var partition: Int
    var offset: Offset

    /// The latest term of a leader that the client has heard of: no earlier one may answer.
    var epoch: Term
    var isolation: Isolation
    var bytesMax: Int

    /// Whether it would rather read near by than from the leader.
    var isNear = false
}

enum StreamsAnswer {
    case partition(Result<PartitionResponse, PartitionRefusal>)
    case fetched(FetchAnswer)
    case group(GroupAnswer)
    case transaction(TransactionAnswer)

    /// Certainly not done; to be tried again.
    case refused

    /// Nobody knows: the answer is late, or the node has gone.
    case unknown
}

struct FetchAnswer {
    var term: Term
    var logStart: Offset
    var ends: PartitionEnds

    /// Nil if the offset is out of range.
    var batches: [StoredBatch]?
    var aborted: [AbortedTransaction] = []
}

/// A client that only decides: the simulation carries its requests to nodes and back.
protocol StreamsClient {
    /// Time has passed; called again and again.
    mutating func wake(_ world: inout StreamsWorld) throws(Violation)

    mutating func hear(
        _ answer: StreamsAnswer,
        to request: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation)

    /// What is still to happen once everything is healed; nil if nothing.
    func unfinished(in world: StreamsWorld) -> String?
}

/// What all clients share: time, chance, what they want done, and who judges what they are told.
struct StreamsWorld {
    var now: UInt64 = 0
    var random: SeededGenerator

    /// Whether everything is healed: clients come to their end.
    var isCalm = false

    /// How many processes have died.
    var deaths = 0

    /// How many keys the topic's records have; zero: none, and nothing is compacted.
    let keys: Int
    var partitions: [ObservedPartition] = []
    var transactions = TransactionChecker()
    var group = GroupChecker()
    var offsets = OffsetsChecker()
    var holders = HoldersChecker()

    /// What InitProducerId gave: no two clients get the same.
    private var identities: Set<String> = []

    /// What clients have met since this was last looked at.
    var marks: [Mark] = []

    /// What clients want sent, in this order.
    private(set) var requests: [(number: UInt64, request: StreamsRequest)] = []

    /// Those of them that their clients would not send again by themselves, and which so never come twice.
    var unrepeated: Set<UInt64> = []

    /// Numbers of requests, of sources of records and of commits: none is used twice.
    private var lastNumber: UInt64 = 0

    init(seed: UInt64, keys: Int) {
        self.keys = keys
        random = SeededGenerator(seed: seed, subsystem: "streams' clients")
    }

    mutating func newNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    mutating func ask(_ request: StreamsRequest) -> UInt64 {
        let number = newNumber()
        requests.append((number, request))
        return number
    }

    mutating func takeRequests() -> [(number: UInt64, request: StreamsRequest)] {
        defer { requests = [] }
        return requests
    }

    mutating func given(_ producer: ProducerID, _ epoch: ProducerEpoch) throws(Violation) {
        guard identities.insert("\(producer) \(epoch)").inserted else {
            throw Violation(
                .producerIdentity,
                "producer \(producer) of epoch \(epoch) was given twice"
            )
        }
    }
}
