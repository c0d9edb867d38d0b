internal import MartletHost

/// A kind of file system on which a node runs, but cannot promise to keep acknowledged writes.
public enum RiskyFileSystem: Sendable, Equatable {
    /// Its contents are lost at a reboot.
    case memory(name: String)

    /// A sync can succeed although data was lost.
    case unreliableSync(name: String)

    /// Nil if `path` is on any other file system.
    public init?(of path: String) throws(DataDirectoryError) {
        let type = try DataDirectory.checked(in: path) { () throws(FileError) in
            try DataDirectory.fileSystem.fileSystemType(at: path)
        }
        // The magic numbers are those of statfs(2).
        switch type {
        case 0x0102_1994: self = .memory(name: "tmpfs")
        case 0x8584_58F6: self = .memory(name: "ramfs")
        case 0x6969: self = .unreliableSync(name: "NFS")
        case 0x517B, 0xFE53_4D42, 0xFF53_4D42: self = .unreliableSync(name: "SMB")
        case 0x6573_5546: self = .unreliableSync(name: "FUSE")
        case 0x0102_1997: self = .unreliableSync(name: "9p")
        default: return nil
        }
    }
}
