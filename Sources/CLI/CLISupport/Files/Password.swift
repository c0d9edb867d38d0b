package import MartletHost

#if canImport(Glibc)
import Glibc
#endif

/// Reads passwords.
///
/// None comes from an argument, which other local users and shell history can see.
package enum Password {
    /// Prompts twice on a terminal, or else reads the first line of standard input.
    package static func readNew(for user: String) throws(CLIError) -> String {
        guard isatty(STDIN_FILENO) == 1 else {
            var reader = LineReader(alternative: "save the password as UTF-8")
            let line = String(decoding: try reader.next()?.first ?? [], as: UTF8.self)
            return try firstLine(of: line, in: "standard input")
        }
        let first = try ask("New password for \(Redaction.user(user)): ")
        guard try ask("Repeat the password: ") == first else {
            throw CLIError(
                failure: "the passwords do not match",
                cause: "one of them was mistyped",
                fix: "try again"
            )
        }
        return first
    }

    /// Rejects `NAME:PASSWORD`; a user whose name has a colon logs in with a password file.
    package static func checkAbsent(from user: String?, hasFile: Bool) throws(CLIError) {
        guard let user, user.contains(":"), !hasFile else { return }
        throw CLIError(
            failure: "invalid user '\(Redaction.user(user))'",
            cause: "NAME:PASSWORD is not supported, because other local users can read arguments",
            fix: "give only the name, and add --password-file FILE or set MARTLET_PASSWORD"
        )
    }

    /// Prompts for a login password.
    ///
    /// Returns nil without a terminal.
    package static func prompt(for user: String) throws(CLIError) -> String? {
        guard isatty(STDIN_FILENO) == 1, isatty(STDERR_FILENO) == 1 else { return nil }
        return try ask("Password for \(user): ")
    }

    /// Returns the first line of a file.
    ///
    /// Spaces are part of the password.
    package static func read(from path: String) throws(CLIError) -> String {
        try firstLine(of: TextFile.readSecret(path), in: path)
    }

    private static func ask(_ question: String) throws(CLIError) -> String {
        let answer = getpass(TerminalText.escape(question)).map { String(cString: $0) } ?? ""
        return try firstLine(of: answer, in: "the input")
    }

    private static func firstLine(of text: String, in source: String) throws(CLIError) -> String {
        let line = String(text.unicodeScalars.prefix { $0 != "\n" && $0 != "\r" })
        guard !line.isEmpty else {
            throw CLIError(
                failure: "the password is empty",
                cause: "the first line of \(source) is empty",
                fix: "put the password on the first line"
            )
        }
        // Decoding replaces invalid bytes with U+FFFD, and UTF-16 without a byte order mark has NULs.
        guard !line.unicodeScalars.contains(where: { $0 == "\0" || $0 == "\u{fffd}" }) else {
            throw CLIError(
                failure: "the password is not valid text",
                cause: "\(source) is neither UTF-8 nor UTF-16 with a byte order mark",
                fix: "save the password as UTF-8"
            )
        }
        return line
    }
}
