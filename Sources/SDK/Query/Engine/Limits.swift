/// The sizes that keep a query's memory flat; docs/services/queries.md lists them for users.
enum Limits {
    /// A scan's first fetch is small, so that `LIMIT` reads little, and each further one doubles.
    static let fetchBytesFirst = 32 << 10
    static let fetchBytesMax = 2 << 20

    /// The same for keys, of which a request also asks for about `fetchBytesMax`.
    static let keysPerRequestFirst = 16
    static let keysPerRequestMax = 2_048

    /// What a table on the inner side of a join keeps for its next scan.
    static let rescanCacheBytesMax = 16 << 20

    /// The results of `->>` that a join remembers; it starts over beyond that.
    static let fieldCacheBytesMax = 4 << 20

    /// A statement that has started this many scans reads its rows repeatedly.
    static let scansBeforeFieldCache = 16

    /// The memory of a sort or a temporary table, beyond which SQLite uses temporary files.
    static let sortKibibytes = 16 << 10

    /// The rows that are passed on together.
    static let batchRowsMax = 1_024
    static let batchBytesMax = 256 << 10

    /// The schemas that a query remembers; it starts over beyond that.
    static let schemasMax = 1_000

    /// The nesting of a JSON value, and the steps of a path into it.
    static let jsonDepthMax = 1_000

    /// The SQLite instructions between two checks for cancellation.
    static let instructionsPerCheck: Int32 = 200
}
