internal import Glibc
public import MartletHost

/// The calls with which a `DataDirectory` keeps its own files; shards use `Disk` instead.
///
/// They behave like those of `FileSystem`. The simulator has its own, which fail and lose power.
public protocol DirectoryFiles: Sendable {
    /// Nil if there is no such entry.
    func status(of path: String) throws(FileError) -> (kind: FileStatus.Kind, byteCount: Int)?
    func list(_ path: String) throws(FileError) -> [String]
    func textIfPresent(_ path: String) throws(FileError) -> String?
    func target(ofLink path: String) throws(FileError) -> String?
    func checkWritable(_ path: String) throws(FileError)
    func totalBytes(at path: String) throws(FileError) -> Int
    /// The magic number of statfs(2).
    func fileSystemType(at path: String) throws(FileError) -> Int
    /// See `ServiceFiles.protect`.
    func protect(_ directory: String, ownedLike witness: String?)
    /// Creates the directory and its parents, each durable before anything is put in it.
    func createDirectories(_ path: String) throws(FileError)
    func openOrCreate(_ path: String) throws(FileError) -> any DirectoryFile
    func move(_ source: String, to target: String) throws(FileError)
    func syncDirectory(_ path: String) throws(FileError)
    func discard(_ path: String)
}

/// The part of `OpenFile` that a `DataDirectory` uses.
public protocol DirectoryFile: Sendable {
    func read(at offset: Int, count: Int) throws(FileError) -> [UInt8]
    func write(bytes: [UInt8], at offset: Int) throws(FileError)
    func truncate(to byteCount: Int) throws(FileError)
    func allocate(_ range: Range<Int>) throws(FileError) -> Bool
    func sync(isDataOnly: Bool) throws(FileError)
    func lock(waits: Bool) throws(FileError) -> Bool
    func close()
}

extension OpenFile: DirectoryFile {}

struct SystemDirectoryFiles: DirectoryFiles {
    func status(of path: String) throws(FileError) -> (kind: FileStatus.Kind, byteCount: Int)? {
        try FileSystem.status(of: path).map { ($0.kind, $0.byteCount) }
    }

    func list(_ path: String) throws(FileError) -> [String] { try FileSystem.list(path) }

    func textIfPresent(_ path: String) throws(FileError) -> String? {
        try FileSystem.textIfPresent(path, bytesMax: SystemLimits.identityBytesReadMax)
    }

    func target(ofLink path: String) throws(FileError) -> String? {
        try FileSystem.target(ofLink: path)
    }

    func checkWritable(_ path: String) throws(FileError) {
        try FileSystem.checkAccess(to: path, toWrite: true)
    }

    func totalBytes(at path: String) throws(FileError) -> Int {
        try FileSystem.space(at: path).totalBytes
    }

    func fileSystemType(at path: String) throws(FileError) -> Int {
        try OpenFile(path, .directory).fileSystemType()
    }

    func protect(_ directory: String, ownedLike witness: String?) {
        ServiceFiles.protect(directory, ownedLike: witness)
    }

    func createDirectories(_ path: String) throws(FileError) {
        var parent = PathProblem.base(of: path)
        for directory in PathProblem.prefixes(of: path) {
            if try FileSystem.createDirectory(directory, permissions: 0o700) {
                try sync(directory, in: parent)
            }
            parent = directory
        }
    }

    private func sync(_ directory: String, in parent: String) throws(FileError) {
        do throws(FileError) {
            try FileSystem.syncDirectory(parent)
        } catch {
            // A parent that is writable but not readable cannot be opened for `fsync`.
            guard error.code == EACCES else { throw error }
            try OpenFile(directory, .directory).syncFileSystem()
        }
    }

    func openOrCreate(_ path: String) throws(FileError) -> any DirectoryFile {
        try OpenFile(path, .openOrCreate(permissions: 0o600))
    }

    func move(_ source: String, to target: String) throws(FileError) {
        try FileSystem.move(source, to: target)
    }

    func syncDirectory(_ path: String) throws(FileError) { try FileSystem.syncDirectory(path) }

    func discard(_ path: String) { FileSystem.discard(path) }
}
