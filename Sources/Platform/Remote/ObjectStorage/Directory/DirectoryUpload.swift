internal import Glibc
internal import MartletHost
internal import MartletModel

/// A temporary file beside an object's final name, which `commit` syncs and renames.
struct DirectoryUpload: MultipartUpload {
    /// How often to recreate folders that concurrent deletions remove.
    private static let maxAttempts = 100

    private let folders: FolderPath
    private let name: String
    private let temporaryName: String
    private let file: OpenFile

    init(key: String, root: String) throws(ObjectStoreError) {
        var components = try ObjectKey.validate(key)
        name = components.removeLast()
        temporaryName = "\(name).\(String(UInt64.random(in: 1 << 44..<1 << 48), radix: 16))~"
        for _ in 0..<Self.maxAttempts {
            guard let folders = try FolderPath.create(components, below: root),
                let file = try folders.last.open(
                    temporaryName,
                    .create(permissions: 0o660),
                    tolerating: [ENOENT, EEXIST]
                )
            else { continue }
            do throws(FileError) {
                // The node must be able to use what a command under sudo writes.
                try file.inheritOwner(from: folders.last)
            } catch {
                _ = try? folders.remove(temporaryName)
                throw ObjectStoreError(error)
            }
            self.folders = folders
            self.file = file
            return
        }
        throw ObjectStoreError(FileError("create", "\(root)/\(key)", code: ENOENT))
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

    func complete() async throws(ObjectStoreError) {
        try await BlockingIO.run { () throws(ObjectStoreError) in try commit() }
    }

    func abort() async { try? await BlockingIO.run { discard() } }

    func write(_ bytes: ByteSlice, at offset: Int) throws(ObjectStoreError) {
        try bytes.withUnsafeBytes { buffer in
            Result { () throws(FileError) in try file.write(buffer, at: offset) }
        }.mapError { ObjectStoreError($0) }.get()
    }

    func commit() throws(ObjectStoreError) {
        try checked { () throws(FileError) in
            try file.sync()
            try folders.last.renameEntry(temporaryName, to: name)
        }
        try folders.sync()
    }

    func discard() { _ = try? folders.remove(temporaryName) }
}
