internal import MartletCryptography
internal import MartletEnvironment
public import MartletModel

/// What `ObjectStore.upload` wrote.
public struct UploadedObject: Sendable, Equatable {
    public var size: Int
    public var sha256: ByteSlice
}

/// Streams one object to a store, holding at most `ObjectLimits.maxInflightParts` + 1 parts.
public final class ObjectWriter {
    private let store: any ObjectStore
    private let key: String
    private let partBytes: Int
    private var buffer = ByteWriter()
    private var hash = SHA256()
    private var upload: (any MultipartUpload)?
    private var inflight = InflightParts<Void>()
    private var partCount = 0

    /// Kept so that a caller that swallows the error cannot complete an object with a hole.
    private var failure: ObjectStoreError?

    /// The number of bytes written so far.
    public private(set) var size = 0

    fileprivate init(store: any ObjectStore, key: String, partBytes: Int) {
        self.store = store
        self.key = key
        self.partBytes = max(partBytes, ObjectLimits.minPartBytes)
    }

    /// Appends `bytes`, and waits if too many parts are in flight.
    public func write(_ bytes: ByteSlice) async throws(ObjectStoreError) {
        if let failure { throw failure }
        do {
            var position = 0
            while position < bytes.count {
                if buffer.count == partBytes { try await sendPart() }
                let end = min(bytes.count, position + partBytes - buffer.count)
                buffer.slice(bytes[position..<end])
                position = end
            }
        } catch {
            failure = error
            throw error
        }
        hash.add(bytes)
        size += bytes.count
    }

    private func sendPart() async throws(ObjectStoreError) {
        guard partCount < ObjectLimits.maxParts else {
            let limit = ObjectLimits.maxParts * partBytes
            throw ObjectStoreError(.tooLarge, "'\(key)' exceeds the limit of \(limit) bytes")
        }
        let upload = if let upload { upload } else { try await store.beginUpload(key) }
        self.upload = upload
        if inflight.isFull { try await inflight.next() }
        let (part, offset, number) = (buffer.slice, partCount * partBytes, partCount + 1)
        buffer = ByteWriter(capacity: partBytes)
        partCount = number
        inflight.start { () throws(ObjectStoreError) in
            try await upload.putPart(number, at: offset, part)
        }
    }

    fileprivate func finish() async throws(ObjectStoreError) -> UploadedObject {
        if let failure { throw failure }
        if let upload {
            try await sendPart()
            while try await inflight.next() != nil {}
            try await upload.complete()
        } else {
            try await store.put(key, buffer.slice)
        }
        return UploadedObject(size: size, sha256: hash.digest)
    }

    fileprivate func abort() async {
        await inflight.cancel()
        guard let upload else { return }
        // A new task, because this one may have been cancelled.
        await Runtime.task { await upload.abort() }.value
    }
}

extension ObjectStore {
    /// Stores what `body` writes, in bounded memory.
    ///
    /// An object of more than `partBytes` becomes a multipart upload. If `body` throws, nothing is
    /// stored and the error is passed on.
    @discardableResult
    public func upload(
        _ key: String,
        partBytes: Int = ObjectLimits.partBytes,
        _ body: (ObjectWriter) async throws -> Void
    ) async throws -> UploadedObject {
        try ObjectKey.validate(key)
        let writer = ObjectWriter(store: self, key: key, partBytes: partBytes)
        do {
            try await body(writer)
            return try await writer.finish()
        } catch {
            await writer.abort()
            throw error
        }
    }
}
