/// An error for the user: what failed, the likely cause, and what to do.
///
/// Its text may quote a URL or a path as the user typed it, because ``Redaction`` removes their secrets.
/// Backup jobs store it, and the admin API returns it, as JSON without `kind`.
public struct CLIError: Error, Codable, Equatable, CustomStringConvertible {
    public var failure: String
    public var cause: String
    public var fix: String

    /// Lets a command choose its exit code or replace the fix.
    public var kind = Kind.other

    private enum CodingKeys: CodingKey { case failure, cause, fix }

    public init(failure: String, cause: String, fix: String, kind: Kind = .other) {
        self.failure = Redaction.message(failure)
        self.cause = Redaction.message(cause)
        self.fix = Redaction.message(fix)
        self.kind = kind
    }

    public enum Kind: Sendable {
        case addressInUse

        /// A required setting was not given.
        case missingSetting

        /// Retrying cannot succeed.
        case final
        case other
    }

    /// One line, for logs and for other messages.
    public var description: String { "\(failure): \(cause)" }

    /// The three lines that a command prints.
    public var report: String {
        """
        error: \(failure)
        cause: \(cause)
        fix:   \(fix)
        """
    }
}

/// Formats a number with its noun: "1 node", "3 nodes".
public enum Count {
    public static func of(_ number: Int, _ noun: String) -> String {
        "\(number) \(noun)\(number == 1 ? "" : "s")"
    }
}
