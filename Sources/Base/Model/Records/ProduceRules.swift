/// What a topic, and the version of the request, allow a client's batch to be.
public struct ProduceRules: Sendable, Equatable {
    /// `max.message.bytes`, of the whole batch as it was sent.
    public var batchBytesMax: Int

    /// `message.timestamp.after.max.ms`: how far ahead of the node's clock a timestamp may be.
    public var timestampAfterMillisecondsMax: Int64

    /// `message.timestamp.before.max.ms`.
    public var timestampBeforeMillisecondsMax: Int64

    /// `message.timestamp.type`; with append time, what the client says of time is not looked at.
    public var timestampType: TimestampType

    /// Whether each record must have a key.
    public var isCompacted: Bool

    /// zstd came with version 7 of Produce (KIP-110).
    public var allowsZstd: Bool

    /// The codec in which batches are stored (`compression.type`); nil keeps the producer's.
    public var codec: CompressionCodec?

    /// The level for recompressing to `codec`, on Kafka's scale; nil is the codec's default.
    public var compressionLevel: Int32?

    /// Whether keys, and values, that are not null must start with a schema ID.
    public var keysNeedSchemaID: Bool
    public var valuesNeedSchemaID: Bool

    /// Kafka's defaults.
    public init(
        batchBytesMax: Int = 1_048_588,
        timestampAfterMillisecondsMax: Int64 = 3_600_000,
        timestampBeforeMillisecondsMax: Int64 = .max,
        timestampType: TimestampType = .createTime,
        isCompacted: Bool = false,
        allowsZstd: Bool = true,
        codec: CompressionCodec? = nil,
        compressionLevel: Int32? = nil,
        keysNeedSchemaID: Bool = false,
        valuesNeedSchemaID: Bool = false
    ) {
        self.batchBytesMax = batchBytesMax
        self.timestampAfterMillisecondsMax = timestampAfterMillisecondsMax
        self.timestampBeforeMillisecondsMax = timestampBeforeMillisecondsMax
        self.timestampType = timestampType
        self.isCompacted = isCompacted
        self.allowsZstd = allowsZstd
        self.codec = codec
        self.compressionLevel = compressionLevel
        self.keysNeedSchemaID = keysNeedSchemaID
        self.valuesNeedSchemaID = valuesNeedSchemaID
    }

    /// The record timestamps that the topic accepts at `now`, in milliseconds since 1970.
    func allowedTimestamps(at now: Int64) -> ClosedRange<Int64> {
        guard timestampType == .createTime else { return Int64.min...Int64.max }
        let earliest = now.subtractingReportingOverflow(timestampBeforeMillisecondsMax)
        let latest = now.addingReportingOverflow(timestampAfterMillisecondsMax)
        let lower = earliest.overflow ? Int64.min : earliest.partialValue
        return lower...(latest.overflow ? Int64.max : latest.partialValue)
    }
}
