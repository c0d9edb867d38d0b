public import MartletHost

/// What a machine's mounts say about a directory that has never held a backup.
public struct MountTable: Sendable {
    public enum Verdict: Equatable, Sendable {
        /// It is on a volume, or the mounts are unknown.
        case plausible

        /// It is on the root file system, as the mount point of an undeclared volume would be.
        case onRoot

        /// It is below this mount point of `/etc/fstab`, where nothing is mounted.
        case missing(String)
    }

    /// The mount table of a large container host has a few megabytes.
    private static let bytesMax = 256 << 20

    /// Both have the format of fstab(5).
    let mounted: String
    let declared: String

    /// Judges a store's location by this machine's tables.
    public static func verdict(at location: String) throws(FileError) -> Verdict {
        guard location.firstRange(of: "://") == nil else { return .plausible }
        func read(_ path: String) throws(FileError) -> String {
            do throws(FileError) {
                return String(
                    decoding: try FileSystem.read(path, bytesMax: bytesMax),
                    as: UTF8.self
                )
            } catch {
                guard error.isUnreachable else { throw error }
                return ""
            }
        }
        return try MountTable(mounted: read("/proc/self/mounts"), declared: read("/etc/fstab"))
            .verdict(for: FileSystem.resolve(location))
    }

    /// `directory` is absolute and has no symbolic links.
    func verdict(for directory: String) -> Verdict {
        let path = directory.split(separator: "/")
        guard let actual = Self.depth(of: path, in: mounted) else { return .plausible }
        if let expected = Self.depth(of: path, in: declared), expected > actual {
            return .missing("/" + path.prefix(expected).joined(separator: "/"))
        }
        return actual == 0 ? .onRoot : .plausible
    }

    /// The number of components of the innermost mount point that contains `path`.
    private static func depth(of path: [Substring], in table: String) -> Int? {
        table.split(whereSeparator: \.isNewline).compactMap { line -> Int? in
            let fields = line.split(whereSeparator: \.isWhitespace)
            guard fields.count >= 3, fields[0].first != "#", fields[1].first == "/",
                fields.dropFirst(3).first?.split(separator: ",").contains("noauto") != true
            else { return nil }
            let point = String(fields[1]).replacing("\\040", with: " ").split(separator: "/")
            return path.starts(with: point) ? point.count : nil
        }.max()
    }
}
