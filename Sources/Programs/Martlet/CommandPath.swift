import ArgumentParser
import MartletHost

/// Detects a mistyped subcommand, before the parser takes it for an argument.
enum CommandPath {
    /// Returns the command that the words before the first flag name, and its full name.
    @discardableResult
    static func check(
        _ words: [String],
        under root: any ParsableCommand.Type
    ) throws(CLIError) -> (command: any ParsableCommand.Type, path: String) {
        var command = root
        var path = "martlet"
        for word in words {
            let known = command.configuration.subcommands
            guard !known.isEmpty, !word.hasPrefix("-"), word != "help" else { break }
            guard
                let next = known.first(where: {
                    name(of: $0) == word || $0.configuration.aliases.contains(word)
                })
            else {
                let names = known.map(name)
                let similar = Suggestion.nearest(to: word, among: names)
                throw CLIError(
                    failure: "unknown command '\(path) \(word)'",
                    cause: "the commands of '\(path)' are \(names.joined(separator: ", "))",
                    fix: similar.map { "\(path) \($0)" } ?? "\(path) --help"
                )
            }
            command = next
            path += " \(word)"
        }
        return (command, path)
    }

    private static func name(of command: any ParsableCommand.Type) -> String {
        command.configuration.commandName ?? "\(command)".lowercased()
    }
}
