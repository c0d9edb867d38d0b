package import MartletUserInput
import FoundationEssentials

#if canImport(Glibc)
import Glibc
#endif

/// Locates, reads and updates the contexts file.
package struct ContextStore {
    package let environment: [String: String]

    package init(environment: [String: String] = ProcessInfo.processInfo.environment) {
        self.environment = environment.filter { !$0.value.isEmpty }
    }

    /// Nil if the environment names no home directory.
    package var path: String? {
        let base = environment["XDG_CONFIG_HOME"] ?? environment["HOME"].map { "\($0)/.config" }
        return environment["MARTLET_CONTEXTS"] ?? base.map { "\($0)/martlet/contexts.yaml" }
    }

    /// A file that does not exist, or lies in a directory that cannot be searched, is an empty list.
    package func load() throws(CLIError) -> ContextList {
        guard let path, access(path, F_OK) == 0 else { return ContextList() }
        return try ContextList(yaml: TextFile.read(path), path: path)
    }

    /// The name of the context that applies when no flag names one.
    package func currentName(in list: ContextList) -> String? {
        environment["MARTLET_CONTEXT"] ?? list.current
    }

    /// Returns the named or else the current context, with its paths resolved.
    ///
    /// `~/` is the home directory, and a relative path starts at the directory of the contexts file.
    package func select(_ name: String?) throws(CLIError) -> Context? {
        guard name != "" else { return nil }
        let list = try load()
        guard let name = name ?? currentName(in: list), let path else {
            return try name.map(list.context)
        }
        var context = try list.context(named: name)
        for field in Context.Field.allCases where field.isPath {
            context[field] = context[field].map { absolute($0, from: FilePath(path).directory) }
        }
        return context
    }

    package func absolute(_ file: String, from directory: String) -> String {
        if file.hasPrefix("~/"), let home = environment["HOME"] { return home + file.dropFirst() }
        return file.hasPrefix("/") ? file : "\(directory)/\(file.trimmingPrefix("./"))"
    }

    private func requirePath() throws(CLIError) -> String {
        guard let path else {
            throw CLIError(
                failure: "cannot locate the contexts file",
                cause: "none of HOME, XDG_CONFIG_HOME and MARTLET_CONTEXTS is set",
                fix: "export MARTLET_CONTEXTS=FILE"
            )
        }
        return path
    }

    /// Where the passwords and keys of imported contexts are kept.
    private func importDirectory() throws(CLIError) -> String {
        absolute(try requirePath() + ".imported", from: FileManager.default.currentDirectoryPath)
    }

    /// Writes a file that only this user can read, and returns its path.
    package func saveImported(_ content: String, as field: Context.Field) throws -> String {
        let directory = try importDirectory()
        try createDirectory(directory)
        let file = "\(directory)/\(UUID().uuidString).\(field.rawValue)"
        try replace(file, with: Array((content + "\n").utf8))
        return file
    }

    /// Deletes those of the files that `saveImported` has written.
    package func removeImported(among files: some Sequence<String>) {
        let directory = try? importDirectory()
        for file in files where FilePath(file).directory == directory { unlink(file) }
    }

    /// Changes the file atomically, under a lock so that concurrent changes are not lost.
    package func update(_ change: (inout ContextList) throws -> Void) throws {
        let path = try requirePath()
        // A symbolic link, as dotfile managers create, must survive the rename.
        let target = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
        let directory = FilePath(target).directory
        try createDirectory(directory)
        let lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard lock >= 0 else { throw unwritable(target) }
        defer { close(lock) }
        // Some network file systems cannot lock directories; the rename is atomic regardless.
        _ = flock(lock, LOCK_EX)
        var list = try load()
        let files = list.files
        try change(&list)
        try replace(target, with: Array(list.yaml.utf8))
        _ = fsync(lock)
        removeImported(among: files.subtracting(list.files))
    }

    private func createDirectory(_ directory: String) throws(CommandFailure) {
        guard access(directory, F_OK) != 0, errno == ENOENT, directory != "." else { return }
        try createDirectory(FilePath(directory).directory)
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST else { throw unwritable(directory) }
    }

    private func replace(_ target: String, with bytes: [UInt8]) throws(CommandFailure) {
        var status = stat()
        guard stat(target, &status) != 0 || status.st_mode & S_IFMT == S_IFREG else {
            throw unwritable(target, cause: "it is not a regular file")
        }
        let temporary = "\(target).\(UUID().uuidString).tmp"
        let file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw unwritable(target) }
        defer { close(file) }
        guard Output.write(bytes, to: file), fsync(file) == 0, rename(temporary, target) == 0 else {
            let failure = unwritable(target)
            unlink(temporary)
            throw failure
        }
    }

    private func unwritable(
        _ path: String,
        cause: String = String(cString: strerror(errno))
    ) -> CommandFailure {
        CommandFailure(
            failure: "cannot write \(path)",
            cause: cause,
            fix: "check the path and its permissions, or set MARTLET_CONTEXTS to another file"
        )
    }
}
