import ArgumentParser
import MartletCLISupport
import MartletHost

/// Restates the errors that ArgumentParser would print as failure, cause and fix.
enum ParserMessage {
    private static let helpLabel = "\nHelp:  "

    /// What the parser puts between an invalid value and the reason, and what each part keeps of it.
    private static let separators = [
        (text: ">': ", failure: ">'", cause: ""),
        (
            text: ". Please provide one of the following:\n  - ", failure: "",
            cause: "expected one of "
        ),
        (
            text: ".\nPlease use --generate-completion-script=<shell> with one of:\n    ",
            failure: "", cause: "expected one of "
        ),
        (text: ". Please provide one of ", failure: "", cause: "expected one of "),
    ]

    /// `words` is the command line, with the command first.
    static func explain(_ error: any Error, in words: [String]) -> CLIError {
        let (command, path) =
            (try? CommandPath.check(words, under: Martlet.self)) ?? (Martlet.self, "martlet")
        // A surplus word is often a password, as in `user create NAME PASSWORD`.
        let message = Martlet.message(for: error)
            .replacing(/(?s)^((?:\d+ u|U)nexpected arguments?).*/) { $0.1 }
            // So is a word in the place of one that was left out, as in `user revoke TOKEN`.
            .replacing(/(?s)^(The value) '.*'( is invalid for '<kind>')/) { $0.1 + $0.2 }
            .replacing(/(?s)'(.*)'( is invalid for '--user)/) {
                "'\(Redaction.user(String($0.1)))'\($0.2)"
            }
        func clause(_ text: some StringProtocol) -> String { Self.clause(text, keeping: words) }
        guard Martlet.exitCode(for: error) == .validationFailure else {
            return CLIError(
                failure: "the command failed",
                cause: clause(message),
                fix: "correct the cause, and run the command again"
            )
        }
        let fix = "\(path) --help"
        for separator in separators {
            guard let range = message.ranges(of: separator.text).last else { continue }
            let reason = message[range.upperBound...].replacing("\n  - ", with: ", ")
            return CLIError(
                failure: clause(message[..<range.lowerBound]) + separator.failure,
                cause: separator.cause + clause(reason),
                fix: fix
            )
        }
        let usage = Martlet.usageString(for: command).split(whereSeparator: \.isWhitespace)
        return CLIError(
            failure: clause(message.replacing("\n   or: M", with: ", or m")),
            cause: help(for: error, after: message)
                ?? "the usage is \(usage.joined(separator: " "))",
            fix: fix
        )
    }

    /// The description of the argument that the error is about.
    private static func help(for error: any Error, after message: String) -> String? {
        let full = Martlet.fullMessage(for: error)
        guard let start = full.firstRange(of: message + helpLabel)?.upperBound else { return nil }
        let line = full[start...].prefix { $0 != "\n" }
        guard let gap = line.firstRange(of: "  ") else { return nil }
        return "\(line[..<gap.lowerBound]): \(clause(line[gap.upperBound...], keeping: []))"
    }

    /// Drops a sentence's full stop and its capital, unless it starts with an acronym or one of `words`.
    private static func clause(_ sentence: some StringProtocol, keeping words: [String]) -> String {
        var text = String(sentence)
        if text.hasSuffix("."), !text.hasSuffix("..") { text.removeLast() }
        let first = text.prefix { $0 != " " }
        if !first.dropFirst().contains(where: \.isUppercase), !words.contains(String(first)) {
            text = text.prefix(1).lowercased() + text.dropFirst()
        }
        // The parser quotes arguments, which need not be UTF-8.
        return ByteArgument(argument: text).description
    }
}
