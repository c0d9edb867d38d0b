public import MartletModel

/// A flat namespace of immutable objects: a local directory, or a prefix of a bucket.
///
/// Keys follow the rules of `ObjectKey`. An object appears whole or not at all, and is durable and
/// visible to every reader once its write returns. A write that throws may still have taken effect.
///
/// Each call retries transient failures itself for a bounded time, which `StorePatience` extends, and
/// ends early if its task is cancelled. `upload(_:_:)`, `download(_:range:_:)` and
/// `forEachObject(prefix:_:)` build on these requirements, for what does not fit in memory.
public protocol ObjectStore: Sendable {
    /// The store's path or URL, for messages. It contains no secret.
    var location: String { get }

    /// Stores `bytes` under `key`, replacing any existing object.
    ///
    /// A remote store verifies their checksum before it accepts them.
    func put(_ key: String, _ bytes: ByteSlice) async throws(ObjectStoreError)

    /// Returns exactly the bytes in `range`, or the whole object if it is nil.
    ///
    /// Throws `.invalidRange` if the object ends before the range does, and `.tooLarge` if the
    /// result would exceed `ObjectLimits.maxReadBytes`.
    func get(_ key: String, range: Range<Int>?) async throws(ObjectStoreError) -> ByteSlice

    /// Returns the object's size and modification time, or nil if it does not exist.
    func head(_ key: String) async throws(ObjectStoreError) -> ObjectInfo?

    /// Lists up to `limit` objects whose keys start with `prefix` and sort after `after`.
    ///
    /// Keys are ordered by their UTF-8 bytes, except that SeaweedFS lists `a/b` before `a-b`. It can
    /// also skip keys between pages unless `prefix` is empty or ends with a slash.
    func list(
        prefix: String,
        after: String?,
        limit: Int
    ) async throws(ObjectStoreError)
        -> ObjectPage

    /// Lists the same objects, given the `marker` of an earlier page that ended at or before `after`.
    ///
    /// Without it, Azure has to list the prefix from its beginning.
    func list(
        prefix: String,
        after: String?,
        marker: String?,
        limit: Int
    ) async throws(ObjectStoreError) -> ObjectPage

    /// Deletes the object. Deleting one that does not exist succeeds.
    func delete(_ key: String) async throws(ObjectStoreError)

    /// Deletes many objects in few round trips, in any order. After an error, any of them may remain.
    func delete(all keys: [String]) async throws(ObjectStoreError)

    /// Starts a multipart upload. Most callers use `upload(_:_:)` instead.
    func beginUpload(_ key: String) async throws(ObjectStoreError) -> any MultipartUpload

    /// Whether `abortUploads` has an effect; if not, the store discards unfinished uploads itself.
    var canAbortUploads: Bool { get }

    /// Discards unfinished uploads, which crashed writers leave behind, and returns their number.
    ///
    /// It affects those whose key starts with `prefix` and that began at least `age` ago.
    @discardableResult
    func abortUploads(prefix: String, olderThan age: Duration) async throws(ObjectStoreError) -> Int
}

/// An object that is written in parts, and is invisible until `complete` returns.
public protocol MultipartUpload: Sendable {
    /// Stores part `number`, counted from 1, which starts at byte `offset` of the object.
    ///
    /// Parts may be written concurrently. All but the last have at least
    /// `ObjectLimits.minPartBytes`.
    func putPart(_ number: Int, at offset: Int, _ bytes: ByteSlice) async throws(ObjectStoreError)

    /// Joins the parts into the object.
    func complete() async throws(ObjectStoreError)

    /// Discards the parts. If that fails, `ObjectStore.abortUploads` removes them later.
    func abort() async
}

/// An object's metadata.
public struct ObjectInfo: Sendable, Equatable {
    public var key: String
    public var size: Int
    /// When the object was written, in milliseconds since 1970 on the store's clock.
    ///
    /// S3 and Azure round it to seconds, and S3 gives the start of a multipart upload.
    public var modifiedMilliseconds: Int64

    public init(key: String, size: Int, modifiedMilliseconds: Int64) {
        self.key = key
        self.size = size
        self.modifiedMilliseconds = modifiedMilliseconds
    }
}

/// One page of a listing.
public struct ObjectPage: Sendable, Equatable {
    public var objects: [ObjectInfo]
    /// The `after` argument for the next page, or nil if this is the last one.
    public var next: String?
    /// The server's own position in the listing, if it needs that to continue.
    public var marker: String?

    public init(objects: [ObjectInfo], next: String?, marker: String? = nil) {
        self.objects = objects
        self.next = next
        self.marker = marker
    }
}

extension ObjectStore {
    public var canAbortUploads: Bool { true }

    public func list(
        prefix: String,
        after: String?,
        marker: String?,
        limit: Int
    ) async throws(ObjectStoreError) -> ObjectPage {
        try await list(prefix: prefix, after: after, limit: limit)
    }

    public func delete(all keys: [String]) async throws(ObjectStoreError) {
        try await deleteConcurrently(keys)
    }

    /// Deletes each object with a request of its own, and starts none after the first error.
    public func deleteConcurrently(_ keys: [String]) async throws(ObjectStoreError) {
        var inflight: InflightParts<Void> = InflightParts(limit: ObjectLimits.maxInflightDeletions)
        do {
            for key in keys {
                if inflight.isFull { try await inflight.next() }
                inflight.start { () throws(ObjectStoreError) in try await self.delete(key) }
            }
            while try await inflight.next() != nil {}
        } catch {
            await inflight.cancel()
            throw error
        }
    }

    /// Returns the whole object.
    public func get(_ key: String) async throws(ObjectStoreError) -> ByteSlice {
        try await get(key, range: nil)
    }

    /// Calls `body` for each object whose key starts with `prefix`, in order, a page at a time.
    ///
    /// `body` may delete the objects that it is given.
    public func forEachObject(
        prefix: String,
        _ body: (ObjectInfo) async throws -> Void
    )
        async throws
    {
        var page: ObjectPage = ObjectPage(objects: [], next: nil)
        repeat {
            page = try await list(
                prefix: prefix,
                after: page.next,
                marker: page.marker,
                limit: ObjectLimits.maxPageKeys
            )
            for object in page.objects { try await body(object) }
        } while page.next != nil
    }
}
