import MartletModel

/// Reads the small files that users write: settings, passwords and certificates.
public enum TextFile {
    /// A larger file was almost certainly named by mistake.
    public static let bytesMax = 1 << 20

    /// Returns the text without its byte order mark.
    ///
    /// Line endings are unchanged.
    public static func read(_ path: String) throws(CLIError) -> String {
        String(decoding: try utf8(bytes(path), of: path), as: UTF8.self)
    }

    /// Like `read`, for a file whose name the user may have confused with the secret in it.
    public static func readSecret(_ path: String) throws(CLIError) -> String {
        try checkSecretPath(path)
        return try read(path)
    }

    /// Throws, without quoting the text, if it names no file and does not look like a path.
    public static func checkSecretPath(_ text: String, of option: String? = nil) throws(CLIError) {
        guard !["/", "./", "../", "~/"].contains(where: text.hasPrefix),
            ![".txt", ".pem", ".key", ".json", ".token"].contains(where: text.hasSuffix),
            (try? isReachable(text)) != true
        else { return }
        throw CLIError(
            failure: "cannot read the file of \(option ?? "the password, token or key")",
            cause: "it is missing or out of reach; its name is not shown, in case it is the secret",
            fix: "save the secret in a file, and give that file's path"
        )
    }

    /// Returns the file's bytes.
    ///
    /// Pipes and `/dev/stdin` work too.
    public static func bytes(_ path: String) throws(CLIError) -> [UInt8] {
        do throws(FileError) {
            return try FileSystem.read(path, bytesMax: bytesMax)
        } catch {
            guard error.isTooLarge else { throw CLIError(reading: error) }
            throw CLIError(
                failure: "\(path) is too large",
                cause: "settings, password and PEM files are limited to \(bytesMax) bytes",
                fix: "check that this is the right file: ls -l \(path)"
            )
        }
    }

    /// Whether the path exists but is not a regular file, so that reading it again could block.
    public static func isSpecial(_ path: String) throws(CLIError) -> Bool {
        try status(of: path).map { $0.kind != .regular } ?? false
    }

    /// Returns nil if the path leads to nothing that this user can reach.
    public static func status(of path: String) throws(CLIError) -> FileStatus? {
        try CLIError.reading { () throws(FileError) in try FileSystem.statusIfReachable(of: path) }
    }

    /// Whether the path leads to something that this user can reach.
    public static func isReachable(_ path: String) throws(CLIError) -> Bool {
        try status(of: path) != nil
    }

    /// Whether the path leads into the directory, after symbolic links; neither needs to exist.
    public static func isPath(_ path: String, inside directory: String) throws(CLIError) -> Bool {
        try CLIError.reading { () throws(FileError) in
            try FileSystem.resolve(path).split(separator: "/")
                .starts(with: FileSystem.resolve(directory).split(separator: "/"))
        }
    }

    /// Converts a file's bytes with `TextDecoder`.
    public static func utf8(_ bytes: [UInt8], of path: String) throws(CLIError) -> [UInt8] {
        do {
            return try TextDecoder.utf8(bytes)
        } catch {
            throw CLIError(
                failure: "cannot read \(path) as text",
                cause: error.rawValue,
                fix: "save it as UTF-8"
            )
        }
    }

    /// Decodes bytes that may be binary; what is not text becomes U+FFFD.
    public static func decode(_ bytes: [UInt8]) -> String {
        String(decoding: (try? TextDecoder.utf8(bytes)) ?? bytes, as: UTF8.self)
    }
}

extension CLIError {
    /// Describes a failure to read or inspect a file.
    public init(reading error: FileError) {
        self.init(
            failure: "cannot read \(error.path)",
            cause: error.reason,
            fix: "check the path and its permissions: ls -ld \(error.path)"
        )
    }

    /// Runs `call`, and describes its error with `init(reading:)`.
    public static func reading<Value>(
        _ call: () throws(FileError) -> Value
    ) throws(CLIError) -> Value {
        do throws(FileError) {
            return try call()
        } catch {
            throw CLIError(reading: error)
        }
    }
}
