import MartletHost
import MartletModel
import MartletRemote
import Synchronization

@testable import MartletBackup

/// An object store whose clock advances a millisecond with each write.
final class MemoryStore: ObjectStore {
    struct State {
        var objects: [String: (bytes: ByteSlice, time: Int64)] = [:]
        var time: Int64 = 0

        /// Writes fail once this many more have succeeded.
        var writesLeft = Int.max

        /// Whether a listing, and a read of one object, omit an object that exists.
        var isUnlisted: @Sendable (_ key: String) -> Bool = { _ in false }
        var isHidden: @Sendable (_ key: String) -> Bool = { _ in false }
    }

    let state = Mutex(State())
    let location = "memory"

    var keys: [String] { state.withLock { $0.objects.keys.sorted() } }

    subscript(key: String) -> ByteSlice? {
        get { state.withLock { $0.objects[key]?.bytes } }
        set {
            state.withLock { state in
                state.time += 1
                let time = state.time
                state.objects[key] = newValue.map { ($0, time) }
            }
        }
    }

    func put(_ key: String, _ bytes: ByteSlice) async throws(ObjectStoreError) {
        let isStored = state.withLock { state in
            guard state.writesLeft > 0, !Task.isCancelled else { return false }
            state.writesLeft -= 1
            state.time += 1
            state.objects[key] = (bytes, state.time)
            return true
        }
        guard isStored else { throw ObjectStoreError(.unavailable, "the store is down") }
    }

    func get(_ key: String, range: Range<Int>?) async throws(ObjectStoreError) -> ByteSlice {
        guard !isHidden(key), let bytes = self[key] else { throw ObjectStoreError(.notFound, key) }
        return bytes[range ?? 0..<bytes.count]
    }

    func head(_ key: String) async throws(ObjectStoreError) -> ObjectInfo? {
        isHidden(key) ? nil : info(key)
    }

    func list(
        prefix: String,
        after: String?,
        limit: Int
    ) async throws(ObjectStoreError) -> ObjectPage {
        let isUnlisted = state.withLock { $0.isUnlisted }
        let found = keys.filter { $0.hasPrefix(prefix) && $0 > after ?? "" && !isUnlisted($0) }
        let page = found.prefix(limit)
        return ObjectPage(
            objects: page.compactMap(info),
            next: found.count > limit ? page.last : nil
        )
    }

    func delete(_ key: String) async throws(ObjectStoreError) { self[key] = nil }

    func beginUpload(_ key: String) async throws(ObjectStoreError) -> any MultipartUpload {
        throw ObjectStoreError(.rejected, "backups use no multipart uploads")
    }

    func abortUploads(prefix: String, olderThan age: Duration) async throws(ObjectStoreError) -> Int
    { 0 }

    private func isHidden(_ key: String) -> Bool { state.withLock { $0.isHidden }(key) }

    private func info(_ key: String) -> ObjectInfo? {
        state.withLock { $0.objects[key] }.map {
            ObjectInfo(key: key, size: $0.bytes.count, modifiedMilliseconds: $0.time)
        }
    }
}

/// Wraps a key by prefixing it with a name.
struct NamedWrapper: KeyWrapper {
    var name = "one"

    func makeSecret() -> [UInt8] { (0..<32).map { _ in .random(in: 0...255) } }

    func wrap(_ secret: [UInt8]) -> WrappedKey {
        WrappedKey(
            wrapper: "key-file",
            wrappingKey: name,
            wrapped: Base64.encode(ByteSlice(secret)).text
        )
    }

    func unwrap(_ key: WrappedKey, of backup: String) throws -> [UInt8] {
        guard key.wrappingKey == name, let secret = Base64.decode(Array(key.wrapped.utf8)) else {
            throw CLIError(failure: "wrong key", cause: key.wrappingKey, fix: "")
        }
        return secret
    }
}

extension BackupRepository {
    /// Takes a backup with one tenant, which `fill` completes.
    @discardableResult
    func backUp(
        at second: Int64,
        wrapper: NamedWrapper? = nil,
        runningSince: Int64 = 0,
        _ fill: (BackupWriter, inout BackupCatalog.Tenant) async throws -> Void
    ) async throws -> BackupSummary {
        try await withLease { lease in
            let summary = BackupSummary(cluster: "c1", created: second * 1_000, isScheduled: true)
            let writer = try await BackupWriter(
                summary,
                in: self,
                lease: lease,
                wrapper: wrapper,
                runningSince: runningSince
            )
            var (catalog, tenant) = (BackupCatalog(), BackupCatalog.Tenant(name: "default"))
            try await fill(writer, &tenant)
            catalog.tenants = [tenant]
            return try await writer.finish(catalog)
        }
    }
}
