import ArgumentParser
import MartletHost

/// Handles options that ArgumentParser would reject with a misleading error.
enum MisplacedOptions {
    private static let global: Set<Substring> = [
        "--context", "--endpoints", "--cacert", "--cert", "--key", "--user", "--password-file",
        "--token-file", "--keyspace", "--timeout", "--output", "-o",
    ]

    /// Moves connection and output options from before or within the command's name to after it.
    static func reordered(_ words: [String]) -> [String] {
        var (name, moved, rest) = ([String](), [String](), words[...])
        while let word = rest.first {
            if global.contains(word.prefix { $0 != "=" }) {
                let count = word.contains("=") ? 1 : 2
                moved += rest.prefix(count)
                rest = rest.dropFirst(count)
                continue
            }
            guard !word.hasPrefix("-") else { break }
            name.append(rest.removeFirst())
            let command = try? CommandPath.check(name, under: Martlet.self).command
            if command?.configuration.subcommands.isEmpty != false { break }
        }
        return name + moved + rest
    }

    /// Throws for the first unknown option, whose value the parser would blame or quote instead.
    static func checkKnown(
        _ words: [String],
        to command: any ParsableCommand.Type,
        at path: String
    ) throws(CLIError) {
        let declared = DeclaredOption.all(of: command)
        var rest = words.prefix { $0 != "--" }
        while let word = rest.popFirst() {
            let name = word.prefix { $0 != "=" }
            if let option = declared.first(where: { $0.matches(name) }) {
                if option.takesValue, name.count == word.count { _ = rest.popFirst() }
            } else if let name = word.prefixMatch(of: /--[\w-]*|-[A-Za-z]/)?.0,
                !declared.contains(where: { !$0.takesValue && $0.matches(name) })
            {
                let known = declared.flatMap { $0.names ?? [] }.map(\.spelling)
                throw CLIError(
                    failure: "unknown option '\(name)'",
                    cause: "'\(path)' has no such option",
                    fix: Suggestion.nearest(to: String(name), among: known)
                        .map { "did you mean '\($0)'?" } ?? "\(path) --help"
                )
            }
        }
    }
}
