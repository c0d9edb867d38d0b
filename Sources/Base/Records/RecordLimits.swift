/// The limits of record batches.
public enum RecordLimits {
    /// The largest batch that any topic accepts, in bytes; a log entry must fit a frame between nodes.
    public static let batchBytesMax = 32 << 20

    /// The highest offset; counting on from it cannot overflow.
    public static let offsetMax: Int64 = 1 << 60

    /// Batches in one import write, which is applied in one step of its shard.
    public static let importedBatchesMax = 4_096

    /// Offsets that one import write may span, so that its gaps need at most 512 more batches.
    public static let importedOffsetsMax: Int64 = 1 << 40

    /// Invalid records reported for one batch, which bounds the response to a highly compressed one.
    static let invalidRecordsReportedMax = 1_000

    /// Distinct schema IDs in one batch of a topic that validates them.
    static let schemaIDsPerBatchMax = 1_000

    /// Headers of one record, which bounds the cost of a wrong count.
    static let headersPerRecordMax = 1 << 20
}
