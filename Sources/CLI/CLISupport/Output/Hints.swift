import MartletHost
import Synchronization

/// Makes the commands that messages suggest work as printed, including those in a node's messages.
package enum Hints {
    private struct Completer { var run: @Sendable (String) -> String = { $0 } }

    private static let completer = Mutex(Completer())

    /// Sets how a message is completed; only the program knows all commands and their options.
    package static func complete(with body: @escaping @Sendable (String) -> String) {
        completer.withLock { $0.run = body }
    }

    /// Adds the caller's connection options to each command in `text`.
    package static func completed(_ text: String) -> String { completer.withLock { $0 }.run(text) }

    /// Returns ` OPTION VALUE` for a shell, or nothing if the value is secret or can be read only once.
    ///
    /// It escapes with backslashes, because messages put commands in quotes.
    package static func option(_ name: String, _ value: String?) -> String {
        guard let value, !["/dev/", "/proc/"].contains(where: value.hasPrefix), value != "-",
            value == (name.hasSuffix("-user") ? Redaction.user(value) : Redaction.location(value))
        else { return "" }
        return verbatimOption(name, value)
    }

    /// The same for a value that is neither a file nor a location.
    package static func verbatimOption(_ name: String, _ value: String) -> String {
        let escaped = value.map {
            $0.isLetter || $0.isNumber || "_-+.,:/@%=".contains($0) ? "\($0)" : "\\\($0)"
        }
        let separator = value.hasPrefix("-") ? "=" : " "
        return " \(name)\(separator)\(value.isEmpty ? "\"\"" : escaped.joined())"
    }
}
