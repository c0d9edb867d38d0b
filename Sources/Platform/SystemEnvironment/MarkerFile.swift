internal import MartletHost

/// A file outside the data directory that shows that a node has run before (docs/design/membership.md).
///
/// Only its existence counts; its text is for people.
public struct MarkerFile: Sendable {
    private let path: String
    private let folder: String

    public init(_ path: String) {
        self.path = path
        folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
    }

    /// Throws if that cannot be told, as when the path leads through a link to a missing volume.
    public func exists() throws(DataDirectoryError) -> Bool {
        if try DataDirectory.read(path, in: folder) != nil { return true }
        for prefix in PathProblem.prefixes(of: path) {
            let target = try DataDirectory.checked(in: folder) { () throws(FileError) in
                try DataDirectory.fileSystem.status(of: prefix) == nil
                    ? DataDirectory.fileSystem.target(ofLink: prefix) : nil
            }
            if let target { throw .inaccessible(folder, .danglingLink(prefix, target: target)) }
        }
        return false
    }

    /// Creates the file and its folder durably, unless it exists; they get the data directory's user.
    public func create(text: String, for dataDirectory: String) throws(DataDirectoryError) {
        guard try !exists() else { return }
        DataDirectory.fileSystem.protect(folder, ownedLike: "\(dataDirectory)/lock")
        try DataDirectory.make(folder)
        try DataDirectory.write(text, to: path, in: folder)
        DataDirectory.fileSystem.discard("\(path).next")
    }
}
