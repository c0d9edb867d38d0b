public import MartletModel

/// Supplies the values that a keyspace has evicted; it may block, so a shard never calls one.
public protocol ValueSource: AnyObject, Sendable {
    /// Returns bytes that match the handle's digest.
    func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice

    /// Precedes the read of a value for a response; one that is only compared or sorted is not held.
    func willReturn(byteCount: Int) throws(ValueError)

    /// Whether a repair has established that no replica has the value; a failed read does not.
    func isLost(_ handle: ValueHandle) -> Bool

    /// The bytes of these values that a sort may keep in memory.
    var sortedBytesMax: Int { get }
}

extension ValueSource {
    public func willReturn(byteCount: Int) throws(ValueError) {}

    public func isLost(_ handle: ValueHandle) -> Bool { false }

    public var sortedBytesMax: Int { KeyspaceLimits.sortedValueBytesMax }
}

/// Why this replica cannot supply a value; never the outcome of a committed command.
public enum ValueError: Error, Sendable, Equatable {
    /// The keyspace has no source: repeat the request off the shard, with `Keyspace.reading(from:)`.
    case evicted

    /// The read failed or found damage.
    case unreadable(ValueHandle)

    /// The response would hold more values in memory than the source allows.
    case tooLarge(bytesMax: Int)
}
