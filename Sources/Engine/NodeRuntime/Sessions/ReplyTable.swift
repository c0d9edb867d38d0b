/// Numbers the closures that wait on a shard, so that another thread needs to hold only the number.
public struct ReplyTable<Reply> {
    private var replies: [UInt64: Reply] = [:]
    private var lastNumber: UInt64 = 0

    public init() {}

    /// Returns a number that the table has not returned before.
    public mutating func add(_ reply: Reply) -> UInt64 {
        lastNumber += 1
        replies[lastNumber] = reply
        return lastNumber
    }

    /// Nil if the reply has been taken or removed.
    public mutating func take(_ number: UInt64) -> Reply? { replies.removeValue(forKey: number) }

    public mutating func removeAll() { replies = [:] }
}
