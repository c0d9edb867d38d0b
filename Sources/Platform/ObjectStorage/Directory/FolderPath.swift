internal import Glibc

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
            if mkdirat(path.last.descriptor, name, 0o770) != 0, case let code = errno,
                code != EEXIST, code != ENOENT
            {
                throw ObjectStoreError(errno: code, "create", "\(path.last.path)/\(name)")
            }
            guard try path.descend(name, tolerating: [ENOENT]) else { return nil }
        }
        return path
    }

    private static func createRoot(_ path: String) throws(ObjectStoreError) -> OpenFile {
        if let folder = try OpenFile.folder(at: path) { return folder }
        let slash = path.utf8.dropLast().lastIndex(of: UInt8(ascii: "/"))
        let parentPath = slash.map { String(decoding: path.utf8[...$0], as: UTF8.self) } ?? "."
        guard parentPath != path else { throw ObjectStoreError(errno: ENOENT, "open", path) }
        let parent = try createRoot(parentPath)
        if mkdir(path, 0o770) != 0, case let code = errno, code != EEXIST {
            throw ObjectStoreError(errno: code, "create", path)
        }
        try parent.sync()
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
        guard let child = try last.open(name, O_RDONLY | O_DIRECTORY, tolerating: tolerated) else {
            return false
        }
        ancestors.append((last, name))
        last = child
        return true
    }

    /// Syncs every folder, because another writer may have created one without having synced it yet.
    func sync() throws(ObjectStoreError) {
        try last.sync()
        for (folder, _) in ancestors.reversed() { try folder.sync() }
    }

    /// Removes the entry `name` of the last folder, then the folders that have become empty.
    ///
    /// Returns false if there is no such file.
    @discardableResult
    func remove(_ name: String) throws(ObjectStoreError) -> Bool {
        if unlinkat(last.descriptor, name, 0) != 0, case let code = errno {
            if code == ENOENT || code == EISDIR { return false }
            throw ObjectStoreError(errno: code, "delete", "\(last.path)/\(name)")
        }
        try last.sync()
        for (folder, child) in ancestors.reversed() {
            guard unlinkat(folder.descriptor, child, AT_REMOVEDIR) == 0 else { break }
        }
        return true
    }
}
