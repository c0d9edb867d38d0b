import ArgumentParser
import Glibc
import MartletUserInput
package import MartletPKI

/// The files of one `martlet certs` command, which are written together or not at all.
package struct CertificateFiles {
    package typealias Paths = (certificate: String, key: String)

    private struct File {
        let path: String
        let text: String
        let mode: mode_t

        /// Where a replacement is written before it is renamed.
        var temporaryPath: String { "\(path).\(getpid()).tmp" }
    }

    private let directory: String
    private var files: [File] = []

    package init(directory: String) {
        self.directory =
            directory.count > 1 && directory.hasSuffix("/")
            ? String(directory.dropLast()) : directory
    }

    /// Adds `stem.pem` and `stem.key`; only the owner can read the key.
    package mutating func add(_ issued: IssuedCertificate, as stem: String) -> Paths {
        let paths = (certificate: "\(directory)/\(stem).pem", key: "\(directory)/\(stem).key")
        files.append(File(path: paths.certificate, text: issued.certificate, mode: 0o644))
        files.append(File(path: paths.key, text: issued.key, mode: 0o600))
        return paths
    }

    package mutating func add(bundle: String, as name: String) {
        files.append(File(path: "\(directory)/\(name)", text: bundle, mode: 0o644))
    }

    package mutating func add(key: String, as name: String) {
        files.append(File(path: "\(directory)/\(name)", text: key, mode: 0o600))
    }

    /// Fails with `fix` if a file exists, unless `replacing`.
    ///
    /// Existing files are replaced only after all new ones are on disk.
    package func write(replacing: Bool, fix: String) throws(CommandFailure) {
        var status = stat()
        if !replacing, let existing = files.first(where: { lstat($0.path, &status) == 0 }) {
            throw CommandFailure(
                failure: "\(existing.path) already exists",
                cause: "nothing was written, because its key may be in use",
                fix: fix
            )
        }
        var created: [String] = []
        do throws(CommandFailure) {
            for file in files {
                let path = replacing ? file.temporaryPath : file.path
                try Self.createDirectory(FilePath(path).directory)
                let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file.mode)
                guard descriptor >= 0 else { throw Self.unwritable(file.path) }
                defer { close(descriptor) }
                created.append(path)
                guard Output.write(Array(file.text.utf8), to: descriptor), fsync(descriptor) == 0
                else { throw Self.unwritable(file.path) }
            }
            for file in files where replacing {
                guard rename(file.temporaryPath, file.path) == 0 else {
                    throw Self.unwritable(file.path)
                }
            }
        } catch {
            for path in created { unlink(path) }
            throw error
        }
    }

    private static func createDirectory(_ path: String) throws(CommandFailure) {
        guard access(path, F_OK) != 0, errno == ENOENT, path != "." else { return }
        try createDirectory(FilePath(path).directory)
        guard mkdir(path, 0o755) == 0 || errno == EEXIST else { throw unwritable(path) }
    }

    private static func unwritable(_ path: String) -> CommandFailure {
        let cause = String(cString: strerror(errno))
        return CommandFailure(
            failure: "cannot write \(path)",
            cause: cause,
            fix: "check the path and its permissions, or use another --dir"
        )
    }
}
