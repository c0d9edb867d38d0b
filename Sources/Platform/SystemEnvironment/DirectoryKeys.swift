internal import MartletHost

/// The public part of an encrypted data directory's keyring: key IDs and the wrapped keys.
///
/// `node.json` records the active key before anything is written with it. A keyring that is stale or
/// belongs to another node is therefore rejected, instead of making the data look corrupt.
public struct DirectoryKeys: Sendable {
    let active: String
    private let known: [String]
    private let keyring: String

    /// `keyring` is the content of `keyring.json`, which is written only into a new directory.
    public init(active: String, known: [String], keyring: String) {
        self.active = active
        self.known = known
        self.keyring = keyring
    }

    public static func keyringPath(in directory: String) -> String { "\(directory)/keyring.json" }

    /// Returns the ID of the data key that `node.json` records; nil if no node has used the directory.
    ///
    /// A used directory that is not encrypted is an error.
    public static func recordedKey(in path: String) throws(DataDirectoryError) -> String? {
        guard let identity = try DataDirectory.identity(in: path) else { return nil }
        guard let key = identity.dataKey else { throw .notEncrypted(path) }
        return key
    }

    static func check(
        _ keys: DirectoryKeys?,
        against recorded: String?,
        in path: String
    ) throws(DataDirectoryError) {
        switch (keys, recorded) {
        case (nil, nil): return
        case (nil, .some): throw .encrypted(path)
        case (.some, nil): throw .notEncrypted(path)
        case (let keys?, let id?):
            guard keys.known.contains(id) else { throw .dataKeyMissing(path, id: id) }
        }
    }

    func writeKeyring(in path: String) throws(DataDirectoryError) {
        try Self.write(keyring: keyring, in: path)
    }

    /// Replaces the keyring atomically, and waits for the disk.
    static func write(keyring: String, in path: String) throws(DataDirectoryError) {
        let file = keyringPath(in: path)
        try DataDirectory.write(keyring, to: file, in: path)
        FileSystem.discard("\(file).next")
    }
}
