internal import FoundationEssentials
internal import Glibc
internal import MartletHost
public import MartletModel

/// An `ObjectStore` in which each object is a file, at its key below one directory.
///
/// A write syncs a temporary file, renames it and syncs the folders. Several processes may share the
/// directory. It is created by the first write; until then the store is empty.
public struct DirectoryStore: ObjectStore {
    private let root: String

    public init(root: String) {
        self.root = root
        ServiceFiles.protect(root)
    }

    public var location: String { root }

    public func put(_ key: String, _ bytes: ByteSlice) async throws(ObjectStoreError) {
        try await BlockingIO.run { () throws(ObjectStoreError) in
            let upload = try DirectoryUpload(key: key, root: root)
            do throws(ObjectStoreError) {
                try upload.write(bytes, at: 0)
                try upload.commit()
            } catch {
                upload.discard()
                throw error
            }
        }
    }

    public func get(_ key: String, range: Range<Int>?) async throws(ObjectStoreError) -> ByteSlice {
        try await BlockingIO.run { () throws(ObjectStoreError) in
            guard let (folders, name) = try locate(key),
                let file = try folders.last.open(name, .read, tolerating: [ENOENT, ELOOP])
            else { throw .notFound(key, in: root) }
            let status = try checked { () throws(FileError) in try file.status() }
            guard status.kind == .regular else { throw .notFound(key, in: root) }
            let range = range ?? 0..<status.byteCount
            guard range.lowerBound >= 0 else { throw .invalidRange(range, of: key) }
            try ObjectLimits.checkRead(of: range.count, from: key)
            guard range.upperBound <= status.byteCount else { throw .invalidRange(range, of: key) }
            let bytes = try checked { () throws(FileError) in
                try file.read(at: range.lowerBound, count: range.count)
            }
            guard bytes.count == range.count else { throw .invalidRange(range, of: key) }
            return ByteSlice(bytes)
        }
    }

    public func head(_ key: String) async throws(ObjectStoreError) -> ObjectInfo? {
        try await BlockingIO.run { () throws(ObjectStoreError) in
            guard let (folders, name) = try locate(key) else { return nil }
            let status = try checked { () throws(FileError) in
                try folders.last.status(ofEntry: name)
            }
            guard let status, status.kind == .regular else { return nil }
            return ObjectInfo(
                key: key,
                size: status.byteCount,
                modifiedMilliseconds: status.modifiedMilliseconds
            )
        }
    }

    public func list(
        prefix: String,
        after: String?,
        limit: Int
    ) async throws(ObjectStoreError)
        -> ObjectPage
    {
        let limit = min(max(limit, 1), ObjectLimits.maxPageKeys)
        return try await BlockingIO.run { () throws(ObjectStoreError) in
            var page = ObjectPage(objects: [], next: nil)
            try DirectoryWalk(root: root, prefix: prefix, after: after).run { entry in
                let key = entry.folder + entry.name
                guard ObjectKey.isValid(key) else { return true }
                guard page.objects.count < limit else {
                    page.next = page.objects.last?.key
                    return false
                }
                let modified = entry.modifiedMilliseconds
                page.objects.append(
                    ObjectInfo(key: key, size: entry.size, modifiedMilliseconds: modified)
                )
                return true
            }
            return page
        }
    }

    public func delete(_ key: String) async throws(ObjectStoreError) {
        try await BlockingIO.run { () throws(ObjectStoreError) in
            if let (folders, name) = try locate(key) { try folders.remove(name) }
        }
    }

    public func beginUpload(_ key: String) async throws(ObjectStoreError) -> any MultipartUpload {
        try await BlockingIO.run { () throws(ObjectStoreError) -> DirectoryUpload in
            try DirectoryUpload(key: key, root: root)
        }
    }

    /// Removes temporary files, whose age counts from their last write.
    @discardableResult
    public func abortUploads(
        prefix: String,
        olderThan age: Duration
    ) async throws(ObjectStoreError)
        -> Int
    {
        let cutoff = Date.now.timeIntervalSince1970 * 1_000 - age / .milliseconds(1)
        return try await BlockingIO.run { () throws(ObjectStoreError) in
            var count = 0
            try DirectoryWalk(root: root, prefix: prefix).run { (entry) throws(ObjectStoreError) in
                guard Double(entry.modifiedMilliseconds) <= cutoff,
                    let name = DirectoryUpload.objectName(ofTemporary: entry.name),
                    case let key = entry.folder + name, ObjectKey.isValid(key),
                    key.utf8.starts(with: prefix.utf8), let (folders, _) = try locate(key)
                else { return true }
                if try folders.remove(entry.name) { count += 1 }
                return true
            }
            return count
        }
    }

    /// Returns the key's folder and file name, or nil if the folder does not exist.
    private func locate(_ key: String) throws(ObjectStoreError) -> (FolderPath, String)? {
        var components = try ObjectKey.validate(key)
        let name = components.removeLast()
        return try FolderPath.open(components, below: root).map { ($0, name) }
    }
}
