/// Why a batch is not taken; each case names Kafka's code.
///
/// None but `corrupt` and `compressionFailed` is worth a second try with the same bytes.
public enum BatchError: Error, Equatable, Sendable {
    /// Shorter than it says, or its checksum does not hold: CORRUPT_MESSAGE (2).
    case corrupt

    /// More bytes than the topic allows: MESSAGE_TOO_LARGE (10).
    case tooLarge(byteCount: Int, limit: Int)

    /// More than `limit` bytes when decompressed:
    /// MESSAGE_TOO_LARGE (10), upon which clients send them in smaller batches.
    case recordsTooLarge(limit: Int)

    /// Of a format that is no longer served: INVALID_RECORD (87).
    case magicUnsupported(Int8)

    /// None, or more than one, where there must be one batch: INVALID_RECORD (87).
    case notOneBatch

    /// Its parts contradict each other, or it is not a client's to write: INVALID_RECORD (87).
    case invalid(BatchFault)

    /// Records that fail validation, in batch order and never empty: INVALID_TIMESTAMP (32) if any has
    /// a timestamp fault, otherwise INVALID_RECORD (87).
    case recordsInvalid([InvalidRecord])

    /// The compressed payload is truncated or corrupt: INVALID_RECORD (87).
    case decompressionFailed(CompressionCodec)

    /// The codec library ran out of memory while recompressing: KAFKA_STORAGE_ERROR (56).
    case compressionFailed(CompressionCodec)

    /// A codec that there is not, or not for this client: UNSUPPORTED_COMPRESSION_TYPE (76).
    case codecUnsupported(number: Int16)
}

/// What is wrong with a batch as a whole.
public enum BatchFault: Error, Equatable, Sendable {
    /// Fewer than one record, or another number than its offsets say.
    case recordCount

    /// A client's batch begins at offset 0.
    case baseOffset

    /// Markers are written by coordinators.
    case control

    /// Only a compaction sets a delete horizon.
    case deleteHorizon

    /// A producer without an epoch or a sequence, or a number below −1.
    case producer

    /// A transaction without a producer.
    case transaction

    /// An imported batch was damaged before it was sent.
    case importedChecksum
}

/// What is wrong with one record of a batch.
public enum RecordFault: Error, Equatable, Sendable {
    /// It does not end where it says, or its parts do not fit.
    case malformed

    /// The timestamp is outside the range that the topic allows around the leader's clock.
    case timestampOutOfRange(Int64, allowed: ClosedRange<Int64>)

    /// The producer marked the batch as `LogAppendTime`, which only a broker may do.
    case timestampType

    /// A compacted topic keeps the last value of each key.
    case keyMissing

    /// The topic validates schema IDs, and the key or value does not start with one.
    case schemaIDMissing(RecordPart)

    /// The schema ID is not registered under the topic's subject.
    case schemaIDNotRegistered(SchemaIDUse)

    /// The record's schema ID is one more than a batch may have.
    case tooManySchemaIDs(limit: Int)
}

/// A record that caused its batch to be rejected (KIP-467).
public struct InvalidRecord: Equatable, Sendable {
    /// The record's position in its batch, from 0 and less than the batch's record count.
    public let index: Int32
    public let fault: RecordFault

    public init(index: Int32, _ fault: RecordFault) {
        self.index = index
        self.fault = fault
    }
}
