import ArgumentParser
import Glibc
import MartletHost
package import MartletPKI

/// The files of one `martlet certs` command, which are written together or not at all.
package struct CertificateFiles {
    package typealias Paths = (certificate: String, key: String)

    private struct File {
        let path: String
        let text: String
        let mode: UInt32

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
        if !replacing { try requireNew(fix: fix) }
        try Interruption.postponed { () throws(CommandFailure) in
            var created: [String] = []
            do throws(FileError) {
                try write(replacing: replacing, noting: &created)
            } catch {
                for path in created { FileSystem.discard(path) }
                throw failure(error)
            }
        }
    }

    /// Fails with `fix` if a file exists.
    package func requireNew(fix: String) throws(CommandFailure) {
        guard let path = try existingPaths().first else { return }
        throw CommandFailure(
            failure: "\(path) already exists",
            cause: "nothing was written, because its key may be in use",
            fix: fix
        )
    }

    /// The files that writing would replace.
    package func existingPaths() throws(CommandFailure) -> [String] {
        var paths: [String] = []
        do throws(FileError) {
            for file in files where try FileSystem.status(of: file.path, followsLinks: false) != nil
            {
                paths.append(file.path)
            }
        } catch {
            throw failure(error)
        }
        return paths
    }

    private func failure(_ error: FileError) -> CommandFailure {
        let path = files.first { $0.temporaryPath == error.path }?.path ?? error.path
        return CommandFailure(
            failure: "cannot write \(path)",
            cause: error.reason,
            fix: "check the path and its permissions, or use another --dir"
        )
    }

    private func write(replacing: Bool, noting created: inout [String]) throws(FileError) {
        for file in files {
            ServiceFiles.protect(FilePath(file.path).directory)
            let path = replacing ? file.temporaryPath : file.path
            try FileSystem.createDirectories(FilePath(path).directory, permissions: 0o755)
            try FileSystem.create(path, contents: Array(file.text.utf8), permissions: file.mode)
            created.append(path)
        }
        for file in files where replacing { try FileSystem.move(file.temporaryPath, to: file.path) }
    }
}
