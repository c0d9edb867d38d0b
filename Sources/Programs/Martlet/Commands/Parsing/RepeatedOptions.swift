import ArgumentParser
import FoundationEssentials

/// Detects single-value options that are given more than once.
///
/// ArgumentParser keeps the last value.
enum RepeatedOptions {
    /// Returns one warning per repeated option, for a command line that `command` has accepted.
    static func warnings(in words: [String], of command: any ParsableCommand.Type) -> [String] {
        var rest = words.prefix { $0 != "--" }
        guard rest.count(where: { $0.hasPrefix("-") }) > 1 else { return [] }
        let options = options(of: command)
        var counts = [Int](repeating: 0, count: options.count)
        while let word = rest.popFirst() {
            let name = word.prefix { $0 != "=" }
            guard let index = options.firstIndex(where: { $0.matches(name) }) else { continue }
            counts[index] += 1
            if name.count == word.count { _ = rest.popFirst() }
        }
        return zip(options, counts).compactMap { option, count in
            guard count > 1, !option.isRepeating, let name = option.preferredName else {
                return nil
            }
            return "\(name.spelling) was given \(count) times; using the last value"
        }
    }

    /// Reads the options from ArgumentParser's description of the command (`ToolInfoV0`).
    private static func options(of command: any ParsableCommand.Type) -> [Declaration] {
        let info = try? JSONDecoder().decode(ToolInfo.self, from: Data(command._dumpHelp().utf8))
        return info?.command.arguments?.filter { $0.kind == "option" } ?? []
    }

    private struct ToolInfo: Decodable {
        struct Command: Decodable { var arguments: [Declaration]? }

        var command: Command
    }

    private struct Declaration: Decodable {
        var kind: String
        var isRepeating: Bool
        var names: [Name]?
        var preferredName: Name?

        /// A short option may also end a group of short flags, as in `-fn 3`.
        func matches(_ word: Substring) -> Bool {
            let isGroup = word.hasPrefix("-") && !word.hasPrefix("--")
            return (names ?? []).contains {
                $0.spelling == word || isGroup && $0.kind == "short" && word.hasSuffix($0.name)
            }
        }
    }

    private struct Name: Decodable {
        var kind: String
        var name: String

        var spelling: String { (kind == "long" ? "--" : "-") + name }
    }
}
