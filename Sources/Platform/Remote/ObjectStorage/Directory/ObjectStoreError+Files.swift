internal import Glibc
internal import MartletHost

extension ObjectStoreError {
    init(_ error: FileError) {
        let (kind, fix): (Kind, String?) =
            switch error.code {
            case EACCES, EPERM: (.accessDenied, "give this user write access to the directory")
            case EROFS: (.misconfigured, "use a directory on a writable file system")
            case ENOTDIR, EISDIR, ELOOP, ENAMETOOLONG:
                (.misconfigured, "check the path; files and symbolic links cannot act as folders")
            case ENOSPC, EDQUOT: (.unavailable, "free space on that file system")
            default: (.unavailable, nil)
            }
        self.init(kind, error.description, fix: fix)
        isFull = error.code == ENOSPC || error.code == EDQUOT
    }
}

/// Runs file system calls for the directory store.
func checked<Value>(_ calls: () throws(FileError) -> Value) throws(ObjectStoreError) -> Value {
    do throws(FileError) {
        return try calls()
    } catch {
        throw ObjectStoreError(error)
    }
}

/// Returns nil if the calls fail with one of the `tolerated` codes.
func checked<Value>(
    tolerating tolerated: [Int32],
    _ calls: () throws(FileError) -> Value
) throws(ObjectStoreError) -> Value? {
    do throws(FileError) {
        return try calls()
    } catch {
        guard tolerated.contains(error.code) else { throw ObjectStoreError(error) }
        return nil
    }
}

extension OpenFile {
    /// Opens an entry of this folder; returns nil if that fails with one of the `tolerated` codes.
    func open(
        _ name: String,
        _ mode: Mode,
        tolerating tolerated: [Int32]
    ) throws(ObjectStoreError) -> OpenFile? {
        try checked(tolerating: tolerated) { () throws(FileError) in try openEntry(name, mode) }
    }

    /// Opens the folder at `path`, which may be a symbolic link; returns nil if it does not exist.
    static func folder(at path: String) throws(ObjectStoreError) -> OpenFile? {
        try checked(tolerating: [ENOENT]) { () throws(FileError) in try OpenFile(path, .directory) }
    }
}
