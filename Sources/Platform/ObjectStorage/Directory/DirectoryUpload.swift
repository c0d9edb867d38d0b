internal import Glibc
internal import MartletBytes

/// A temporary file beside an object's final name, which `commit` syncs and renames.
struct DirectoryUpload: MultipartUpload {
    /// How often to recreate folders that concurrent deletions remove.
    private static let maxAttempts = 100

    private let key: String
    private let root: String
    private let folders: FolderPath
    private let name: String
    private let temporaryName: String
    private let file: OpenFile

    init(key: String, root: String) throws(ObjectStoreError) {
        var components = try ObjectKey.validate(key)
        self.key = key
        self.root = root
        name = components.removeLast()
        temporaryName = "\(name).\(String(UInt64.random(in: 1 << 44..<1 << 48), radix: 16))~"
        for _ in 0..<Self.maxAttempts {
            guard let folders = try FolderPath.create(components, below: root),
                let file = try folders.last.open(
                    temporaryName,
                    O_WRONLY | O_CREAT | O_EXCL,
                    tolerating: [ENOENT, EEXIST]
                )
            else { continue }
            self.folders = folders
            self.file = file
            return
        }
        throw ObjectStoreError(errno: ENOENT, "create", "\(root)/\(key)")
    }

    /// The name of the object that a temporary file is for, or nil if `name` is not one of ours.
    static func objectName(ofTemporary name: String) -> String? {
        let suffix = String(decoding: name.utf8.suffix(14), as: UTF8.self)
        guard suffix.utf8.count == 14, suffix.first == ".", suffix.last == "~",
            suffix.dropFirst().dropLast().allSatisfy(\.isHexDigit)
        else { return nil }
        return String(decoding: name.utf8.dropLast(14), as: UTF8.self)
    }

    func putPart(_ number: Int, at offset: Int, _ bytes: ByteSlice) async throws(ObjectStoreError) {
        try await BlockingIO.run { () throws(ObjectStoreError) in try write(bytes, at: offset) }
    }

    func complete(mode: PutMode) async throws(ObjectStoreError) {
        try await BlockingIO.run { () throws(ObjectStoreError) in try commit(mode: mode) }
    }

    func abort() async { try? await BlockingIO.run { discard() } }

    func write(_ bytes: ByteSlice, at offset: Int) throws(ObjectStoreError) {
        try file.write(bytes, at: offset)
    }

    func commit(mode: PutMode) throws(ObjectStoreError) {
        try file.sync()
        let folder = folders.last.descriptor
        // Unlike a rename, a link fails if the name exists, also on NFS.
        let result =
            switch mode {
            case .overwrite: renameat(folder, temporaryName, folder, name)
            case .ifAbsent: linkat(folder, temporaryName, folder, name, 0)
            }
        let code = errno
        guard result == 0 || code == EEXIST else {
            throw ObjectStoreError(errno: code, "publish", file.path)
        }
        if mode == .ifAbsent { unlinkat(folder, temporaryName, 0) }
        // Also if the object exists: its writer may not have synced it yet, and our caller relies on it.
        try folders.sync()
        guard result == 0 else { throw .alreadyExists(key, in: root) }
    }

    func discard() { _ = try? folders.remove(temporaryName) }
}
