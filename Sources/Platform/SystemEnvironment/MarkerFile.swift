internal import MartletFiles

/// A file outside the data directory that shows that a node has run before (ADR 87).
///
/// Only its existence counts; its text is for people.
public struct MarkerFile: Sendable {
    private let path: String
    private let folder: String

    public init(_ path: String) {
        self.path = path
        folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
    }

    /// Throws if that cannot be told.
    public func exists() throws(DataDirectoryError) -> Bool {
        try DataDirectory.read(path, in: folder) != nil
    }

    /// Creates the file and its folder durably, unless it exists.
    public func create(text: String) throws(DataDirectoryError) {
        guard try !exists() else { return }
        try DataDirectory.make(folder)
        try DataDirectory.write(text, to: path, in: folder)
        FileSystem.discard("\(path).next")
    }
}
