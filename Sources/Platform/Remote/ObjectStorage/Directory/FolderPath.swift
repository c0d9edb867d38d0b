internal import Glibc
internal import MartletHost

/// The open folders from a store's root down to the folder of one object.
struct FolderPath: Sendable {
    private var ancestors: [(folder: OpenFile, child: String)] = []
    private(set) var last: OpenFile

    private init(root: OpenFile) { last = root }

    /// Opens the folders `names` below `root`; returns nil if one does not exist.
    static func open(
        _ names: some Sequence<String>,
        below root: String
    )
        throws(ObjectStoreError) -> FolderPath?
    {
        guard var path = try OpenFile.folder(at: root).map(FolderPath.init) else { return nil }
        for name in names {
            guard try path.descend(name, tolerating: [ENOENT, ENOTDIR, ELOOP]) else { return nil }
        }
        return path
    }

    /// Creates the missing folders; returns nil if a concurrent `remove` deleted one of them.
    static func create(
        _ names: some Sequence<String>,
        below root: String
    )
        throws(ObjectStoreError) -> FolderPath?
    {
        var path = FolderPath(root: try createRoot(root))
        for name in names {
            let folder = path.last
            if try path.descend(name, tolerating: [ENOENT]) { continue }
            try checked { () throws(FileError) in
                try folder.createDirectory(name, permissions: 0o770)
            }
            guard try path.descend(name, tolerating: [ENOENT]) else { return nil }
            let created = path.last
            try checked { () throws(FileError) in try created.inheritOwner(from: folder) }
        }
        return path
    }

    private static func createRoot(_ path: String) throws(ObjectStoreError) -> OpenFile {
        if let folder = try OpenFile.folder(at: path) { return folder }
        let slash = path.utf8.dropLast().lastIndex(of: UInt8(ascii: "/"))
        let parentPath = slash.map { String(decoding: path.utf8[...$0], as: UTF8.self) } ?? "."
        guard parentPath != path else {
            throw ObjectStoreError(FileError("open", path, code: ENOENT))
        }
        let parent = try createRoot(parentPath)
        try checked { () throws(FileError) in
            if try FileSystem.createDirectory(path, permissions: 0o770),
                let last = path.utf8.split(separator: UInt8(ascii: "/")).last
            {
                // Not by its path, which the parent's owner could meanwhile make a symbolic link.
                let name = String(decoding: last, as: UTF8.self)
                try parent.openEntry(name, .directory).inheritOwner(from: parent)
            }
            try parent.sync()
        }
        guard let folder = try OpenFile.folder(at: path) else {
            throw ObjectStoreError(.misconfigured, "\(path) is a dangling symbolic link")
        }
        return folder
    }

    private mutating func descend(
        _ name: String,
        tolerating tolerated: [Int32]
    )
        throws(ObjectStoreError) -> Bool
    {
        guard let child = try last.open(name, .directory, tolerating: tolerated) else {
            return false
        }
        ancestors.append((last, name))
        last = child
        return true
    }

    /// Syncs every folder, because another writer may have created one without having synced it yet.
    func sync() throws(ObjectStoreError) {
        try checked { () throws(FileError) in
            try last.sync()
            for (folder, _) in ancestors.reversed() { try folder.sync() }
        }
    }

    /// Removes the entry `name` of the last folder, then the folders that have become empty.
    ///
    /// Returns false if there is no such file.
    @discardableResult
    func remove(_ name: String) throws(ObjectStoreError) -> Bool {
        try checked { () throws(FileError) -> Bool in
            guard try last.removeFile(name) else { return false }
            try last.sync()
            for (folder, child) in ancestors.reversed() {
                guard folder.discardDirectory(child) else { break }
            }
            return true
        }
    }
}
