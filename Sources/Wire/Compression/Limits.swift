/// The limits of this module, each with its reason.
public enum Limits {
    /// Bytes that a batch's records may have when they are decompressed: what a batch of a few
    /// kilobytes can make a node hold, one batch at a time.
    ///
    /// Clients gather 16 KiB to some MiB of records for a batch, however well they compress.
    public static let payloadBytesMax = 64 << 20

    /// Room that records get at first where nothing says how long they are; it doubles.
    static let payloadBytesFirst = 16 << 10

    /// Beyond this size, the room grows to the limit at once; only the part that is written takes memory.
    static let doubledBytesMax = 4 << 20

    /// Sizes the first output buffer of a larger batch, so that it seldom has to grow.
    static let typicalCompressionRatio = 4
}
