public struct JournalSettings: Sendable {
    /// The target file size in bytes; a larger batch gets a file that fits it.
    public var fileBytes = JournalLimits.fileBytes

    /// The maximum number of released files kept for recycling.
    public var sparesMax = JournalLimits.sparesMax

    /// Bytes of a file that recovery reads at once; a larger batch is read whole.
    public var scanWindowBytes = JournalLimits.scanWindowBytes

    /// The size in bytes up to which a group's snapshots share a file.
    public var slotBytesMax = JournalLimits.slotBytesMax

    /// Nil for an unencrypted journal; a journal is either encrypted for its whole life or never.
    public var cipher: (any BatchCipher)?

    /// The references to this journal's files; nil only if there have never been any.
    public var ledger: ExtentLedger?

    /// A value mixed into the checksums of new files.
    ///
    /// It must be random in production, so that a client cannot forge a batch inside a value.
    public var salt: UInt64 = 0

    /// Whether peers replicate this journal's groups.
    ///
    /// If true, recovery records damage in `Journal.damages` and continues; otherwise it throws.
    public var isRepairable = false

    public init() {}
}
