/// A record to write to a topic.
public struct ProducerRecord: Sendable, Hashable {
    /// The topic's name.
    public var topic: String

    /// The key; records with equal keys go to the same partition, and keep their order.
    public var key: [UInt8]?

    /// The value; nil is a tombstone, which deletes the key from a compacted topic.
    public var value: [UInt8]?

    /// The headers, to which the producer adds the current trace context.
    public var headers: [RecordHeader]

    /// The partition; nil leaves the choice to ``ProducerConfiguration/partitioner``.
    public var partition: Int32?

    /// The time in milliseconds since 1970; nil means the time at which the producer accepts the record.
    public var timestamp: Int64?

    /// Creates a record from bytes.
    ///
    /// - Parameters:
    ///   - topic: The topic's name.
    ///   - key: The key, or nil for none.
    ///   - value: The value, or nil for a tombstone.
    ///   - headers: The headers.
    ///   - partition: The partition, or nil to choose it by the key.
    ///   - timestamp: The time in milliseconds since 1970, or nil for now.
    public init(
        topic: String,
        key: [UInt8]? = nil,
        value: [UInt8]?,
        headers: [RecordHeader] = [],
        partition: Int32? = nil,
        timestamp: Int64? = nil
    ) {
        self.topic = topic
        self.key = key
        self.value = value
        self.headers = headers
        self.partition = partition
        self.timestamp = timestamp
    }

    /// Creates a record from UTF-8 text.
    ///
    /// - Parameters:
    ///   - topic: The topic's name.
    ///   - key: The key, or nil for none.
    ///   - value: The value.
    ///   - headers: The headers.
    ///   - partition: The partition, or nil to choose it by the key.
    ///   - timestamp: The time in milliseconds since 1970, or nil for now.
    public init(
        topic: String,
        key: String? = nil,
        value: String,
        headers: [RecordHeader] = [],
        partition: Int32? = nil,
        timestamp: Int64? = nil
    ) {
        self.init(
            topic: topic,
            key: key.map { Array($0.utf8) },
            value: Array(value.utf8),
            headers: headers,
            partition: partition,
            timestamp: timestamp
        )
    }

    /// Creates a record whose value a codec encodes.
    ///
    /// - Parameters:
    ///   - topic: The topic's name.
    ///   - key: The key as UTF-8 text, or nil for none.
    ///   - value: The value.
    ///   - codec: Encodes the value, such as `.json`.
    ///   - headers: The headers.
    /// - Throws: ``MartletError`` if the codec fails.
    public init<Value>(
        topic: String,
        key: String? = nil,
        value: Value,
        codec: Codec<Value>,
        headers: [RecordHeader] = []
    ) throws {
        let bytes: [UInt8] = try codec.encode(value)
        self.init(topic: topic, key: key.map { Array($0.utf8) }, value: bytes, headers: headers)
    }
}
