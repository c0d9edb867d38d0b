internal import Glibc
internal import MartletHost
internal import MartletModel

/// Visits the regular files below a store's root in key order, without following symbolic links.
struct DirectoryWalk {
    /// A regular file, which may be an object or a temporary file.
    struct Entry {
        /// The key prefix of its folder, which is empty or ends with a slash.
        var folder: String
        var name: String
        var size: Int
        var modifiedMilliseconds: Int64
    }

    let root: String
    let prefix: String
    var after: String?

    /// Calls `visit` for each file whose path starts with `prefix`, until it returns false.
    func run(_ visit: (Entry) throws(ObjectStoreError) -> Bool) throws(ObjectStoreError) {
        let (names, partial) = try ObjectKey.validate(prefix: prefix)
        guard let start = try FolderPath.open(names, below: root) else { return }
        _ = try walk(start.last, at: names.map { $0 + "/" }.joined(), startingWith: partial, visit)
    }

    private func walk(
        _ folder: OpenFile,
        at path: String,
        startingWith partial: String,
        _ visit: (Entry) throws(ObjectStoreError) -> Bool
    ) throws(ObjectStoreError) -> Bool {
        let after = ByteSlice(after ?? "")
        var entries: [(order: ByteSlice, name: String, status: FileStatus)] = []
        for name in try names(in: folder) where name.utf8.starts(with: partial.utf8) {
            // "0" follows "/", so this bounds the name itself and every key below it.
            guard ByteSlice(path + name + "0") > after else { continue }
            let status = try checked { () throws(FileError) in try folder.status(ofEntry: name) }
            guard let status else { continue }
            let suffix = status.kind == .directory ? "/" : ""
            entries.append((ByteSlice(path + name + suffix), name, status))
        }
        for (order, name, status) in entries.sorted(by: { $0.order < $1.order }) {
            if status.kind == .regular, order > after {
                let entry = Entry(
                    folder: path,
                    name: name,
                    size: status.byteCount,
                    modifiedMilliseconds: status.modifiedMilliseconds
                )
                guard try visit(entry) else { return false }
            } else if status.kind == .directory, path + name != "lost+found",
                ObjectKey.isValid(path + name),
                let child = try folder.open(name, .directory, tolerating: [ENOENT])
            {
                guard try walk(child, at: order.text, startingWith: "", visit) else { return false }
            }
        }
        return true
    }

    private func names(in folder: OpenFile) throws(ObjectStoreError) -> [String] {
        // A concurrent deletion removes a folder with its last object.
        try checked(tolerating: [ENOENT]) { () throws(FileError) in try FileSystem.list(folder.path)
        }
            ?? []
    }
}
