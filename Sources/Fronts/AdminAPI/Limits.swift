/// The limits of the admin API; docs/reference/admin-api.md lists them for users.
enum Limits {
    /// The body of a request that needs no login.
    static let loginBytesMax = 16 << 10

    /// A value in a list, and the headers of a record in a list.
    static let previewBytes = 4 << 10
    static let previewHeaders = 32

    /// The partitions that one cursor can describe within the limit of a request head.
    static let browsedPartitionsMax = 1_000

    /// What one request for records may read and return before it ends its page early.
    static let scanBytesMax = 64 << 20
    static let scanRecordsMax = 100_000
    static let scanDuration = Duration.seconds(3)
    static let pageBytesMax = 4 << 20

    /// How often a long poll for records looks for new ones.
    static let tailInterval = Duration.milliseconds(250)

    /// The keys whose values are read at once, which bounds a list's memory whatever their sizes.
    static let valuesPerRead = 16

    /// The reads for one page of versions or deleted keys, which bounds its time and memory.
    static let historyReadsMax = 16

    /// How often a put is tried while other clients create and delete its key.
    static let putAttempts = 5

    /// Browsers drop a cookie of more than 4,096 bytes.
    static let cookieBytesMax = 3_900
}
