/// The limits of record batches.
public enum RecordLimits {
    /// The largest batch that any topic accepts, in bytes; a log entry must fit a frame between nodes.
    public static let batchBytesMax = 32 << 20

    /// Bytes by which an import envelope may exceed `batchBytesMax`, so that it can hold the largest batch
    /// and the longest source.
    static let envelopeOverheadBytesMax = 512 << 10

    /// The highest end offset of a partition, which no command passes and every decoder accepts.
    public static let offsetMax: Int64 = 1 << 61

    /// The end offset from which a partition rejects producers.
    ///
    /// The last batch and transaction markers may pass it. Before feature level 11, it is also the limit of
    /// import and share commands.
    public static let producedOffsetMax: Int64 = 1 << 60

    /// Batches in one import write, which is applied in one step of its shard.
    public static let importedBatchesMax = 4_096

    /// Offsets that an import write with batches may span, so that its gaps need at most 512 more batches.
    public static let importedOffsetsMax: Int64 = 1 << 40

    /// Invalid records reported for one batch, which bounds the response to a highly compressed one.
    static let invalidRecordsReportedMax = 1_000

    /// Distinct schema IDs in one batch of a topic that validates them.
    static let schemaIDsPerBatchMax = 1_000

    /// Headers of one record, which bounds the cost of a wrong count.
    public static let headersPerRecordMax = 1 << 20
}
