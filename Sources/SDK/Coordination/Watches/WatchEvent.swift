internal import MartletModel

/// A change to one key.
///
/// Its values are decoded on access, so a malformed one does not end the watch.
public struct WatchEvent<Value: Sendable>: Sendable {
    /// What happened to a key.
    public enum Kind: Sendable {
        /// The key was created or overwritten.
        case put

        /// The key was deleted, or its lease ended.
        case delete
    }

    /// The key.
    public let key: Key<Value>

    /// The revision of the change, which all changes of one transaction share.
    public let revision: Int64

    /// Whether this is the watch's last event of its revision, after which a watch from the next misses nothing.
    public let isLastInRevision: Bool

    private let current: KeyValue?
    private let earlier: KeyValue?

    /// What happened to the key.
    public var kind: Kind { current == nil ? .delete : .put }

    /// The new value, or nil for a deletion; throws ``MartletError`` if it cannot be decoded.
    public var value: Value? {
        get throws { try entry?.value }
    }

    /// The new entry, or nil for a deletion; throws ``MartletError`` if it cannot be decoded.
    public var entry: KeyEntry<Value>? {
        get throws { try current.map { try KeyEntry($0, key.codec) } }
    }

    /// The entry before the change, if the watch asked for it and it is not compacted.
    public var previous: KeyEntry<Value>? {
        get throws { try earlier.map { try KeyEntry($0, key.codec) } }
    }

    init(
        key: Key<Value>,
        revision: Int64,
        current: KeyValue?,
        earlier: KeyValue? = nil,
        isLastInRevision: Bool = true
    ) {
        // Copies, so that an event that is kept does not keep its whole response.
        func compacted(_ pair: KeyValue) -> KeyValue {
            var copy = pair
            (copy.key, copy.value) = (key.slice, pair.value.compacted)
            return copy
        }
        self.key = key
        self.revision = revision
        self.isLastInRevision = isLastInRevision
        self.current = current.map(compacted)
        self.earlier = earlier.map(compacted)
    }
}
