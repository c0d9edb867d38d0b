package import MartletModel

/// A record that was read from a partition.
///
/// It shares the memory of the fetch response that it came in, and keeps that memory alive. To store
/// a record for long, store its ``key`` and ``value`` instead, which are copies.
public struct ConsumerRecord: Sendable {
    /// Consecutive records of a partition, so that passing one around retains a single object.
    final class Storage: Sendable {
        let partition: TopicPartition
        let records: [Record]

        init(partition: TopicPartition, records: [Record]) {
            self.partition = partition
            self.records = records
        }
    }

    let storage: Storage
    let index: Int

    /// The record's topic and partition.
    public var topicPartition: TopicPartition { storage.partition }

    /// The name of the record's topic.
    public var topic: String { storage.partition.topic }

    /// The index of the record's partition.
    public var partition: Int32 { storage.partition.partition }

    /// The record's position in its partition.
    public var offset: Int64 { storage.records[index].offset.number }

    /// The record's time in milliseconds since 1970, or −1 if it has none.
    public var timestamp: Int64 { storage.records[index].timestamp }

    /// A copy of the key; nil is distinct from empty.
    public var key: [UInt8]? { storage.records[index].key?.array }

    /// A copy of the value; nil marks a deleted key in a compacted topic.
    public var value: [UInt8]? { storage.records[index].value?.array }

    /// A copy of the headers, in the producer's order.
    public var headers: [RecordHeader] {
        storage.records[index].headers.map {
            RecordHeader(name: $0.name.text, value: $0.value?.array)
        }
    }

    /// The record as the wire modules represent it, for Martlet's own programs.
    package var wireRecord: Record { storage.records[index] }

    /// Reads the key without copying it.
    ///
    /// - Parameter body: Receives the key's bytes.
    /// - Returns: What `body` returns, or nil if the record has no key.
    /// - Throws: What `body` throws.
    public func withKey<Result, Failure: Error>(
        _ body: (Span<UInt8>) throws(Failure) -> Result
    ) throws(Failure) -> Result? {
        try storage.records[index].key?.withSpan(body)
    }

    /// Reads the value without copying it.
    ///
    /// - Parameter body: Receives the value's bytes.
    /// - Returns: What `body` returns, or nil if the record has no value.
    /// - Throws: What `body` throws.
    public func withValue<Result, Failure: Error>(
        _ body: (Span<UInt8>) throws(Failure) -> Result
    ) throws(Failure) -> Result? {
        try storage.records[index].value?.withSpan(body)
    }

    /// Decodes the key.
    ///
    /// - Parameter codec: The key's format.
    /// - Returns: The key, or nil if the record has none.
    /// - Throws: ``MartletError`` with the code `codec`.
    public func decodeKey<Key>(using codec: Codec<Key>) throws(MartletError) -> Key? {
        guard let key else { return nil }
        return try decode(key, using: codec)
    }

    /// Decodes the value.
    ///
    /// - Parameter codec: The value's format.
    /// - Returns: The value. A record without one decodes as nil if `Value` is an optional.
    /// - Throws: ``MartletError`` with the code `codec`, whose message locates the record.
    public func decodeValue<Value>(using codec: Codec<Value>) throws(MartletError) -> Value {
        if let value { return try decode(value, using: codec) }
        guard let optional = Value.self as? any OptionalValue.Type,
            let none = optional.none as? Value
        else { throw MartletError(.codec, "the record at \(location) has no value") }
        return none
    }

    private var location: String { "offset \(offset) of \(topicPartition)" }

    private func decode<Value>(
        _ bytes: [UInt8],
        using codec: Codec<Value>
    ) throws(MartletError) -> Value {
        do throws(MartletError) {
            return try codec.decode(bytes)
        } catch {
            throw MartletError(.codec, "\(error.message) at \(location)", cause: error.cause)
        }
    }
}

private protocol OptionalValue {
    static var none: Self { get }
}

extension Optional: OptionalValue {}

extension ConsumerRecord: CustomStringConvertible {
    /// The record's location, without its contents.
    public var description: String { "record at \(location)" }
}

/// A record and its decoded value.
public struct DecodedRecord<Value> {
    /// The decoded value.
    public let value: Value

    /// The record, with its key, headers and offset.
    public let record: ConsumerRecord
}

extension DecodedRecord: Sendable where Value: Sendable {}

/// Records that are returned together; those of one partition are in order.
public struct ConsumerBatch: Sendable, RandomAccessCollection {
    let fetch: DecodedFetch
    let range: Range<Int>

    /// The consumer's identity when it returned the batch, for committing in a transaction.
    ///
    /// It is nil if the consumer has no group.
    public let groupMetadata: GroupMetadata?

    /// The offset at which each partition continues after this batch, which is the one to commit.
    public var nextOffsets: [TopicPartition: Int64] {
        let offsets = fetch.offsets(after: range.upperBound, from: range.lowerBound)
        return Dictionary(offsets.map { ($0.partition, $0.offset) }, uniquingKeysWith: Swift.max)
    }

    /// The position of the first record, which is zero.
    public var startIndex: Int { 0 }

    /// The number of records.
    public var endIndex: Int { range.count }

    /// Returns the record at a position.
    public subscript(position: Int) -> ConsumerRecord {
        precondition(position >= 0 && position < range.count, "index out of range")
        return fetch.records[range.lowerBound + position]
    }
}
