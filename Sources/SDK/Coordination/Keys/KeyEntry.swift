internal import MartletModel

/// A stored key with its value and metadata.
public struct KeyEntry<Value: Sendable>: Sendable {
    /// The key.
    public let key: Key<Value>

    /// The decoded value.
    public let value: Value

    /// The revision that created the key.
    public let createRevision: Int64

    /// The revision that last changed the key.
    public let modRevision: Int64

    /// The number of writes since the key was created, starting at 1.
    public let version: Int64

    /// The lease whose end deletes the key.
    public let lease: LeaseID?

    init(_ pair: KeyValue, _ codec: Codec<Value>) throws(MartletError) {
        do throws(MartletError) {
            value = try codec.decode(pair.value.array)
        } catch {
            var failure = error
            failure.message = "key '\(pair.key.text)': \(error.message)"
            throw failure
        }
        key = Key(slice: pair.key.compacted, codec)
        createRevision = pair.createRevision
        modRevision = pair.modRevision
        version = pair.version
        lease = pair.lease == 0 ? nil : LeaseID(rawValue: pair.lease)
    }
}

/// How current a read must be.
public enum ReadConsistency: Sendable {
    /// The read reflects every write that finished before it started; it needs a quorum.
    case linearizable

    /// The node answers from its own replica, which may be behind.
    case serializable
}
