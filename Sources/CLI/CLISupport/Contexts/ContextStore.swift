import FoundationEssentials
package import MartletHost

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
        guard let path, try TextFile.isReachable(path) else { return ContextList() }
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

    /// Resolves a path as the user's shell would.
    package func absolute(_ file: String) throws(CLIError) -> String {
        let directory = file.hasPrefix("/") ? "" : try CLIError.reading(FileSystem.currentDirectory)
        return absolute(file, from: directory)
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
        try absolute(requirePath() + ".imported")
    }

    /// Writes a file that only this user can read, and returns its path.
    package func saveImported(_ content: String, as field: Context.Field) throws -> String {
        let directory = try importDirectory()
        let file = "\(directory)/\(UUID().uuidString).\(field.rawValue)"
        try writing(file) { () throws(FileError) in
            try FileSystem.createDirectories(directory, permissions: 0o700)
            try FileSystem.create(file, contents: Array((content + "\n").utf8), permissions: 0o600)
            try FileSystem.syncDirectory(directory)
        }
        return file
    }

    /// Deletes those of the files that `saveImported` has written.
    package func removeImported(among files: some Sequence<String>) {
        let directory = try? importDirectory()
        for file in files where FilePath(file).directory == directory { FileSystem.discard(file) }
    }

    /// Changes the file atomically, under a lock so that concurrent changes are not lost.
    package func update(_ change: (inout ContextList) throws -> Void) throws {
        let path = try requirePath()
        let (target, directory) = try writing(path) { () throws(FileError) -> (String, OpenFile) in
            // A symbolic link, as dotfile managers create, must survive the rename.
            let target = try FileSystem.resolve(path)
            try FileSystem.createDirectories(FilePath(target).directory, permissions: 0o700)
            let directory = try OpenFile(FilePath(target).directory, .directory)
            try Self.ifSupported { () throws(FileError) in try directory.lock(waits: true) }
            return (target, directory)
        }
        defer { directory.close() }
        var list = try load()
        let files = list.files
        try change(&list)
        guard try !TextFile.isSpecial(target) else {
            throw unwritable(target, cause: "it is not a regular file")
        }
        let temporary = "\(target).\(UUID().uuidString).tmp"
        let contents = Array(list.yaml.utf8)
        try Interruption.postponed {
            defer { FileSystem.discard(temporary) }
            try writing(target) { () throws(FileError) in
                try FileSystem.create(temporary, contents: contents, permissions: 0o600)
                try FileSystem.move(temporary, to: target)
            }
        }
        do throws(FileError) {
            try Self.ifSupported { () throws(FileError) in try directory.sync() }
            removeImported(among: files.subtracting(list.files))
        } catch {
            // The change is visible, so the files of both versions must stay.
            Output.warn("the change may not survive a crash: \(error)")
        }
    }

    /// Some network file systems can neither lock nor sync a directory; the rename is atomic regardless.
    private static func ifSupported(_ call: () throws(FileError) -> Void) throws(FileError) {
        do throws(FileError) {
            try call()
        } catch {
            guard [EBADF, EINVAL, ENOLCK, ENOSYS, EOPNOTSUPP].contains(error.code) else {
                throw error
            }
        }
    }

    private func writing<Value>(
        _ path: String,
        _ calls: () throws(FileError) -> Value
    ) throws(CommandFailure) -> Value {
        do throws(FileError) {
            return try calls()
        } catch {
            throw unwritable(path, cause: error.reason)
        }
    }

    private func unwritable(_ path: String, cause: String) -> CommandFailure {
        CommandFailure(
            failure: "cannot write \(path)",
            cause: cause,
            fix: "check the path and its permissions, or set MARTLET_CONTEXTS to another file"
        )
    }
}
