import FoundationEssentials
import Glibc
import MartletCLISupport
import MartletHost
import MartletResources

/// Reads the files and directories that `-f` names.
///
/// Anything unreadable is an error, because pruning would delete the resources that it declares.
struct ManifestSources {
    private static let suffixes = [".yaml", ".yml", ".json"]

    private let prune: Bool
    private var merger = ManifestMerger()
    private var bytesLeft = 16 << 20

    /// The devices and inodes seen so far, so that links neither repeat a file nor form a cycle.
    private var visited: Set<[UInt64]> = []

    static func read(_ paths: [String], prune: Bool) throws(CLIError) -> Manifest {
        var sources = ManifestSources(prune: prune)
        for path in paths {
            guard path != "-" else {
                try sources.read(file: path)
                continue
            }
            guard try sources.visit(path, isNamed: true) else {
                throw CLIError(
                    failure: "\(path) contains no manifest",
                    cause: "no file name below it ends in \(suffixes.joined(separator: ", "))",
                    fix: "check the directory, or name each file with -f"
                )
            }
        }
        return Manifest(tenants: sources.merger.tenants)
    }

    private init(prune: Bool) { self.prune = prune }

    /// Returns false if the path leads to no manifest; a file that `isNamed` needs no suffix.
    private mutating func visit(_ path: String, isNamed: Bool) throws(CLIError) -> Bool {
        let status = try CLIError.reading { () throws(FileError) -> FileStatus in
            if let status = try FileSystem.status(of: path) { return status }
            throw FileError("inspect", path, code: ENOENT)
        }
        if !isNamed, status.kind != .directory {
            guard try isManifest(path) else { return false }
            guard status.kind == .regular else {
                throw Self.unreadable(path, "it is not a regular file")
            }
        }
        guard visited.insert([status.device, status.inode]).inserted else { return true }
        guard status.kind == .directory else {
            try read(file: path)
            return true
        }
        let names = try CLIError.reading { () throws(FileError) in try FileSystem.list(path) }
        var hasManifest = false
        for name in names where !name.hasPrefix(".") {
            let child = path.hasSuffix("/") ? path + name : "\(path)/\(name)"
            if try visit(child, isNamed: false) { hasManifest = true }
        }
        return hasManifest
    }

    private func isManifest(_ path: String) throws(CLIError) -> Bool {
        let name = FilePath(path).name.lowercased()
        if Self.suffixes.contains(where: { name.hasSuffix($0) }) { return true }
        // Such as topics.yaml.txt, as Notepad saves it.
        guard Self.suffixes.contains(where: { name.contains($0 + ".") }) else { return false }
        guard !prune else {
            throw CLIError(
                failure: "cannot tell whether \(path) is a manifest",
                cause: "its name does not end in .yaml, so --prune would delete what it declares",
                fix: "rename it, or move it out of the directory"
            )
        }
        Output.warn("skipping \(path): its name does not end in .yaml")
        return false
    }

    private mutating func read(file path: String) throws(CLIError) {
        let file = try InputFile(path: path)
        let bytes = try file.readAll(bytesMax: bytesLeft, fix: "apply the tenants separately")
        bytesLeft -= bytes.count
        let text = String(decoding: try TextFile.utf8(bytes, of: file.name), as: UTF8.self)
        for tenant in try ManifestFile.parse(text, file: file.name) {
            try merger.add(tenant, from: file.name)
        }
    }

    private static func unreadable(_ path: String, _ cause: String) -> CLIError {
        CLIError(
            failure: "cannot read \(path)",
            cause: cause,
            fix: "check the path and its permissions: ls -ld \(path)"
        )
    }
}
