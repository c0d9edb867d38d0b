internal import Synchronization

#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// The directories of other users in which this process writes as root (docs/design/journal.md).
///
/// Below them, every change goes through `GuardedEntry`. Other paths, and other users' processes, are not affected.
public enum ServiceFiles {
    private struct Tree: Equatable {
        let components: [String]

        /// Who gets new entries in folders that belong to root; nil leaves them to root.
        let owner: FileOwner?
    }

    private static let trees = Mutex<[Tree]>([])

    /// Guards `directory` from now on, if the process is root and another user controls a part of the path.
    ///
    /// - Parameters:
    ///   - directory: It need not exist. Later calls must spell it the same way.
    ///   - witness: An entry that belongs to the service's user even if `directory` does not.
    public static func protect(_ directory: String, ownedLike witness: String? = nil) {
        guard geteuid() == 0 else { return }
        let path = components(of: directory)
        var found: [Tree] = []
        do throws(FileError) {
            for count in 1...path.count {
                let prefix = path.prefix(count).joined(separator: "/")
                guard let own = try FileSystem.status(of: prefix, followsLinks: false) else {
                    break
                }
                // A link of root's may lead through another user's directory.
                guard own.owner != 0 || own.kind == .other else { continue }
                found.append(Tree(components: Array(path.prefix(count)), owner: nil))
                break
            }
            if let witness, let status = try FileSystem.status(of: witness, followsLinks: false),
                let owner = FileOwner(unlessRoot: status)
            {
                found.append(Tree(components: path, owner: owner))
            }
        } catch {
            // What cannot be inspected is not known to be root's.
            found.append(Tree(components: path, owner: nil))
        }
        trees.withLock { all in all += found.filter { !all.contains($0) } }
    }

    /// Opens the folder that contains `path`; returns nil if the path is not guarded.
    static func entry(at path: String, for operation: String) throws(FileError) -> GuardedEntry? {
        let all = trees.withLock { $0 }
        guard !all.isEmpty else { return nil }
        let names = components(of: path)
        let matches = all.filter { names.starts(with: $0.components) }
        guard !matches.isEmpty else { return nil }
        do throws(FileError) {
            return try GuardedEntry(
                names,
                path: path,
                fallbackOwner: matches.compactMap(\.owner).last
            )
        } catch {
            throw FileError(operation, path, code: error.code)
        }
    }

    /// The first one is "/" or ".".
    static func components(of path: String) -> [String] {
        let slash = UInt8(ascii: "/")
        return [path.utf8.first == slash ? "/" : "."]
            + path.utf8.split(separator: slash).map { String(decoding: $0, as: UTF8.self) }
    }
}

/// A user other than root, and a group.
struct FileOwner: Equatable {
    let user: UInt32
    let group: UInt32

    init?(unlessRoot status: FileStatus) {
        guard status.owner != 0 else { return nil }
        (user, group) = (status.owner, status.group)
    }
}
