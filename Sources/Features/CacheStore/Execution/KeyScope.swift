public import MartletFormats
internal import MartletModel

/// A home of keys, as the `Executor` of one unit uses it; commands find the keys in the executor's store.
protocol KeyScope: AnyObject {
    /// Precedes each use of a key.
    func load(_ key: CacheKey, for access: Command.Access) throws(CommandError)

    /// What `WATCH` remembers of a key, and whether the key has not changed since then.
    func version(of key: CacheKey) -> Int64
    func isUnchanged(_ key: CacheKey, since version: Int64) -> Bool

    func keys(matching pattern: ByteSlice, in database: UInt8) throws(CommandError) -> [ByteSlice]
    func countKeys(in database: UInt8) throws(CommandError) -> Int
    func scan(
        _ plan: ScanPlan,
        in database: UInt8
    ) throws(CommandError) -> (cursor: UInt64, keys: [ByteSlice])
    func randomKey(in database: UInt8) throws(CommandError) -> ByteSlice?

    /// Deletes the keys of one database, or of all.
    func clear(_ database: UInt8?) throws(CommandError)
    func usage() -> HomeUsage
}

/// The size of a tenant's keys in one home.
public struct HomeUsage: Sendable {
    public var byteCount: Int

    /// Those that have keys.
    public var databases: [DatabaseSize]

    init(byteCount: Int, databases: [DatabaseSize]) {
        (self.byteCount, self.databases) = (byteCount, databases)
    }

    public init(_ reply: Reply) {
        byteCount = Int(reply.elements.first?.integer ?? 0)
        databases = reply.elements.dropFirst().compactMap { element in
            let numbers = element.elements.compactMap(\.integer)
            guard numbers.count == 4 else { return nil }
            return DatabaseSize(
                database: UInt8(clamping: numbers[0]),
                keys: Int(numbers[1]),
                expiring: Int(numbers[2]),
                averageLifetime: numbers[3]
            )
        }
    }

    func write(to reply: inout RESPWriter) {
        reply.array(1 + databases.count)
        reply.integer(byteCount)
        for size in databases {
            reply.array(4)
            for number in [Int(size.database), size.keys, size.expiring] { reply.integer(number) }
            reply.integer(size.averageLifetime)
        }
    }
}
