/// One `SELECT` statement in SQLite's dialect, and how to run it.
public struct Query: Sendable {
    /// The statement.
    public var sql: String

    /// The values of the statement's `?` parameters, in order.
    public var parameters: [QueryValue]

    /// How much older than an earlier record of its partition a record can be; nil for no limit.
    ///
    /// Producers choose timestamps, so an old record can follow new ones. An upper bound on the time
    /// therefore ends a scan early only if this is set.
    public var maxLateness: Duration?

    /// Nil on a client, where the query may take what it needs.
    package var limits: QueryLimits?

    /// Creates a query.
    ///
    /// - Parameters:
    ///   - sql: The statement.
    ///   - parameters: The values of its `?` parameters.
    ///   - maxLateness: How far out of order records can be; see ``maxLateness``.
    public init(_ sql: String, parameters: [QueryValue] = [], maxLateness: Duration? = nil) {
        self.sql = sql
        self.parameters = parameters
        self.maxLateness = maxLateness
    }
}

/// The limits of a query that runs in a node, which also may not use temporary files.
package struct QueryLimits: Sendable {
    /// The bytes that the query may receive.
    package var bytesReadMax = 256 << 20

    /// What each of four parts may hold: SQLite, the scans, a parsed JSON value, and schemas with the result.
    package var memoryBytesMax = 64 << 20

    /// The most that all parts hold together.
    package var totalBytes: Int { 4 * memoryBytesMax }

    /// The longest text, blob or row.
    package var valueBytesMax = 4 << 20

    package var sqlBytesMax = 8 << 10

    /// The keys of one request for values, which bounds a response whatever the values' sizes.
    package var keysPerRequestMax = 32

    package init(totalBytesMax: Int = .max) {
        memoryBytesMax = min(memoryBytesMax, totalBytesMax / 4)
    }
}
