internal import Bytes
internal import Coordinators
internal import KafkaWire
internal import Model

/// What one node's front says to another's about transactions.
///
/// A transaction's coordinator, the partitions that it writes to and the groups whose offsets it has are
/// led by different nodes. Notes may be lost, doubled or late: whoever asked asks again, and what is
/// asked does no harm twice.
enum TransactionNote: Equatable {
    case question(UInt64, TransactionQuestion)
    case answer(UInt64, TransactionReply)
}

struct TransactionQuestion: Equatable {
    /// What is wanted; the numbers are on the wire.
    enum Verb: UInt8, CaseIterable {
        /// Of a coordinator: have these in the transaction.
        case add = 1

        /// Of a coordinator: are these in the transaction?
        case verify = 2

        /// Of who leads the partitions and coordinates the groups: the transaction is over.
        case commit = 3
        case abort = 4
    }

    var verb: Verb
    var identity: ProducerIdentity

    /// The producer's epoch rises with each transaction (KIP-890).
    var raisesEpoch = false

    /// Of a decision: the term of who tells of it, and which transaction it is about.
    var coordinatorEpoch: Int32 = -1
    var stamp = TransactionStamp.none
    var partitions: [TopicPartition] = []
    var groups: [ByteSlice] = []

    var placeCount: Int { partitions.count + groups.count }
}

struct TransactionReply: Equatable {
    /// For each partition, then for each group.
    var codes: [KafkaErrorCode]

    /// Of the transaction that the coordinator speaks of.
    var stamp = TransactionStamp.none

    init(_ codes: [KafkaErrorCode], stamp: TransactionStamp = .none) {
        self.codes = codes
        self.stamp = stamp
    }

    /// The same for all that was asked.
    init(_ code: KafkaErrorCode, to question: TransactionQuestion) {
        codes = Array(repeating: code, count: question.placeCount)
    }
}

// On the wire: a byte that says what it is, the asker's number, then the fields; numbers little-endian.
extension TransactionNote {
    /// Stands where a question has its verb.
    private static let answerKind: UInt8 = 0

    var bytes: ByteSlice {
        var writer = ByteWriter(capacity: 128)
        switch self {
        case .question(let number, let question):
            writer.byte(question.verb.rawValue)
            writer.integer(number)
            question.encode(into: &writer)
        case .answer(let number, let reply):
            writer.byte(Self.answerKind)
            writer.integer(number)
            writer.integer(reply.stamp.number)
            writer.varint(UInt64(reply.codes.count))
            for code in reply.codes { writer.integer(code.rawValue) }
        }
        return writer.slice
    }

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let kind = try reader.byte()
        let number: UInt64 = try reader.integer()
        if kind == Self.answerKind {
            let stamp = TransactionStamp(try reader.integer())
            let codes = try reader.list { (reader) throws(DecodeError) in
                KafkaErrorCode(rawValue: try reader.integer())
            }
            self = .answer(number, TransactionReply(codes, stamp: stamp))
        } else {
            guard let verb = TransactionQuestion.Verb(rawValue: kind) else {
                throw .malformed("unknown peer message kind \(kind)")
            }
            self = .question(number, try TransactionQuestion(verb, &reader))
        }
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a peer message") }
    }
}

extension TransactionQuestion {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.lengthPrefixed(identity.transactionalID)
        writer.integer(identity.producer.number)
        writer.integer(identity.epoch.number)
        writer.byte(raisesEpoch ? 1 : 0)
        writer.integer(coordinatorEpoch)
        writer.integer(stamp.number)
        writer.varint(UInt64(partitions.count))
        for place in partitions {
            writer.lengthPrefixed(place.topic)
            writer.integer(place.partition)
        }
        writer.varint(UInt64(groups.count))
        for group in groups { writer.lengthPrefixed(group) }
    }

    fileprivate init(_ verb: Verb, _ reader: inout ByteReader) throws(DecodeError) {
        self.verb = verb
        identity = ProducerIdentity(
            transactionalID: try reader.lengthPrefixed(),
            producer: ProducerID(try reader.integer()),
            epoch: ProducerEpoch(try reader.integer())
        )
        raisesEpoch = try reader.byte() != 0
        coordinatorEpoch = try reader.integer()
        stamp = TransactionStamp(try reader.integer())
        partitions = try reader.list { (reader) throws(DecodeError) in
            TopicPartition(topic: try reader.lengthPrefixed(), partition: try reader.integer())
        }
        groups = try reader.list { (reader) throws(DecodeError) in try reader.lengthPrefixed() }
    }
}

extension ByteReader {
    /// As many as are said; each takes a byte at least, so the bytes bound them.
    fileprivate mutating func list<Element>(
        _ read: (inout ByteReader) throws(DecodeError) -> Element
    ) throws(DecodeError) -> [Element] {
        let count = try varint()
        guard count <= UInt64(remaining) else { throw .truncated }
        var elements: [Element] = []
        for _ in 0..<count { elements.append(try read(&self)) }
        return elements
    }
}
