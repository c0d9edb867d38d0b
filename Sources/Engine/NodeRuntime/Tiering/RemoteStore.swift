public import MartletGroups
public import MartletModel

/// The object store as shards use it: a request is an effect, and its result a later input.
///
/// The server implements it with an asynchronous `ObjectStore`, and the simulator with a faulty one.
public protocol RemoteStore: Sendable {
    /// Starts a request, and calls `completion` exactly once, on any thread, after this returns.
    ///
    /// A write that fails may still take effect, even later.
    func submit(
        _ request: StoreRequest,
        completion: @escaping @Sendable (Result<StoreReply, TieringError>) -> Void
    )
}

/// One operation on the object store.
public enum StoreRequest: Sendable {
    /// Writes an object, whose checksum the store verifies; replies `done`.
    case put(String, ByteSlice)

    /// Reads an object or a range of it; replies `bytes`.
    case get(String, range: Range<Int>?)

    /// Replies `objects` with one object, or with none if it does not exist.
    case head(String)

    /// Replies `objects` with one page of the keys that start with `prefix` and sort after `after`.
    ///
    /// `marker` is that of the previous page, with which some stores continue faster.
    case list(prefix: String, after: String?, marker: String? = nil)

    /// Deletes objects, which need not exist; replies `done`.
    case delete([String])
}

/// The result of a ``StoreRequest``.
public enum StoreReply: Sendable {
    case done
    case bytes(ByteSlice)
    case objects([StoredObject], hasMore: Bool, marker: String? = nil)
}

/// An entry of a listing.
public struct StoredObject: Sendable {
    public let key: String
    public let size: Int

    /// When it was written, in milliseconds on the store's clock.
    public let modifiedAt: Int64

    public init(key: String, size: Int, modifiedAt: Int64) {
        self.key = key
        self.size = size
        self.modifiedAt = modifiedAt
    }
}

/// Why a step of tiering failed.
public enum TieringError: Error, Sendable, Equatable {
    /// The store is unreachable or rejected the request; `isTransient` if waiting may help.
    case unavailable(String, isTransient: Bool = false)

    /// An object is missing, or its content is not what was written; `records` are its segment's.
    case damaged(String, records: DamagedRecords? = nil)

    /// The store lacks the cluster's ID; the payload is what `object-store adopt` takes.
    case wrongStore(String)

    /// The partition, its leader or its settings changed meanwhile; this is not a fault.
    case superseded
}
