#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// A name in an open folder, which root has reached without being redirected by another user.
///
/// A symbolic link that a user could have planted is followed only to a directory of that user, and
/// otherwise fails with ELOOP. What root creates or writes is given to the folder's owner.
struct GuardedEntry {
    /// Linux's limit for one path.
    private static let linksMax = 40

    #if canImport(Glibc)
    /// With O_PATH, which needs no permission to list the folder.
    private static let folderFlags = 0o10_000_000 | O_DIRECTORY
    #else
    private static let folderFlags = O_RDONLY | O_DIRECTORY
    #endif

    let folder: OpenFile
    let name: String
    private let path: String
    private let owner: FileOwner?

    init(_ components: [String], path: String, fallbackOwner: FileOwner?) throws(FileError) {
        var links = 0
        let start = try OpenFile(components[0], in: AT_FDCWD, flags: Self.folderFlags, path: path)
        folder = try Self.descend(components.dropFirst().dropLast(), from: start, links: &links)
        name = components.dropFirst().last ?? "."
        self.path = path
        owner = FileOwner(unlessRoot: try folder.status()) ?? fallbackOwner
    }

    func open(_ mode: OpenFile.Mode) throws(FileError) -> OpenFile {
        let (flags, permissions) = mode.arguments
        if case .directory = mode {
            var links = 0
            let found = try Self.descend([name], from: folder, links: &links)
            return try OpenFile(".", in: found.descriptor, flags: flags, path: path)
        }
        let file = try OpenFile(
            name,
            in: folder.descriptor,
            flags: flags | O_NOFOLLOW,
            permissions: permissions,
            path: path
        )
        guard let owner, case let status = try file.status(), status.owner != owner.user else {
            return file
        }
        // A hard link can be planted too.
        guard status.linkCount <= 1 else { throw FileError("open", path, code: EMLINK) }
        if status.owner == 0 { try file.give(to: owner.user, group: owner.group) }
        return file
    }

    /// Returns false if the name is taken.
    func createDirectory(permissions: UInt32) throws(FileError) -> Bool {
        let isNew = try FileSystem.attempt("create", path, tolerating: [EEXIST]) {
            mkdirat(folder.descriptor, name, mode_t(permissions))
        }
        if isNew, let owner {
            try folder.openEntry(name, .directory).give(to: owner.user, group: owner.group)
        }
        return isNew
    }

    private static func descend(
        _ names: ArraySlice<String>,
        from start: OpenFile,
        links: inout Int
    ) throws(FileError) -> OpenFile {
        var folder = start
        for name in names {
            do throws(FileError) {
                folder = try OpenFile(
                    name,
                    in: folder.descriptor,
                    flags: folderFlags | O_NOFOLLOW,
                    path: folder.path
                )
            } catch {
                guard error.code == ENOTDIR || error.code == ELOOP,
                    let link = try folder.status(ofEntry: name),
                    let target = try FileSystem.target(ofLink: name, in: folder.descriptor)
                else { throw error }
                links += 1
                let refusal = FileError("open", folder.path, code: ELOOP)
                guard links <= linksMax, try folder.status(ofEntry: name) == link else {
                    throw refusal
                }
                let planter = link.owner != 0 ? link.owner : try folder.status().owner
                folder = try descend(
                    ServiceFiles.components(of: target)[...],
                    from: folder,
                    links: &links
                )
                guard try folder.status().owner == planter || planter == 0 else { throw refusal }
            }
        }
        return folder
    }
}
