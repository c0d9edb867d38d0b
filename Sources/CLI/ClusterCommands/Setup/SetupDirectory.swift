import MartletCLISupport
import MartletHost
import MartletNode
import MartletNodeSettings

/// The directory of a node's settings file, with its CAs and the state of an unfinished setup.
///
/// Every write is atomic and durable, so an interrupted command leaves nothing half written.
struct SetupDirectory {
    /// A CA's certificates and key, in PEM.
    typealias Authority = (role: AuthorityRole, bundle: String, key: String)

    let settingsPath: String
    private let path: String

    init(settingsFile: String) throws(CLIError) {
        settingsPath = try ContextStore().absolute(settingsFile)
        path = FilePath(settingsPath).directory
    }

    var authorities: String { "\(path)/ca" }
    var adminPassword: String { "\(path)/admin-password" }

    /// Exists while a command has not finished, and has the settings that it wrote.
    var unfinished: String { "\(path)/.unfinished" }

    /// The secret by which the cluster recognizes this machine when it repeats a join.
    func claim() throws -> String {
        let file = "\(path)/.join-claim"
        if let known = try text(of: file) { return known }
        let claim = JoinToken.random(byteCount: 16)
        try write(claim, to: file)
        return claim
    }

    /// Nil if there is no such file.
    func text(of file: String) throws(CLIError) -> String? {
        try CLIError.reading { () throws(FileError) in
            try FileSystem.textIfPresent(file, bytesMax: TextFile.bytesMax)
        }
    }

    func write(_ text: String, to file: String, permissions: UInt32 = 0o600) throws {
        try changing { () throws(FileError) in
            try FileSystem.createDirectories(path, permissions: 0o755)
            try FileSystem.removeFile("\(file).next")
            try FileSystem.create(
                "\(file).next",
                contents: Array(text.utf8),
                permissions: permissions
            )
            try FileSystem.move("\(file).next", to: file)
        }
    }

    /// Stores the CAs, of which there must be none yet.
    func write(_ all: [Authority]) throws {
        let next = "\(authorities).next"
        FileSystem.discardTree(next)
        var files = CertificateFiles(directory: next)
        for (role, bundle, key) in all {
            files.add(bundle: bundle, as: "\(role.stem).pem")
            files.add(key: key, as: "\(role.stem).key")
        }
        try files.write(replacing: false, fix: "delete \(next)")
        try changing { () throws(FileError) in
            try FileSystem.syncDirectory(next)
            try FileSystem.move(next, to: authorities)
        }
    }

    /// Nil if the directory has no CAs.
    func storedAuthorities() throws(CLIError) -> [Authority]? {
        try TextFile.isReachable(authorities) ? Self.authorities(in: authorities) : nil
    }

    static func authorities(in directory: String) throws(CLIError) -> [Authority] {
        try AuthorityRole.allCases.map { (role) throws(CLIError) in
            let stored = try StoredAuthority(role, in: directory)
            return (role, stored.bundle, stored.key)
        }
    }

    func finish() throws {
        try changing { () throws(FileError) in try FileSystem.removeFile(unfinished) }
    }

    private func changing(_ change: () throws(FileError) -> Void) throws(CommandFailure) {
        ServiceFiles.protect(path)
        do throws(FileError) {
            try change()
            try FileSystem.syncDirectory(path)
        } catch {
            throw CommandFailure(
                failure: "cannot write \(error.path)",
                cause: error.reason,
                fix: "run the command with sudo, or give another --config"
            )
        }
    }
}
