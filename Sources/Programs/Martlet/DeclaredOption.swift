import ArgumentParser
import MartletModel

/// A flag, option or argument from ArgumentParser's description of a command (`ToolInfoV0`).
struct DeclaredOption: Decodable {
    struct Name: Decodable {
        var kind: String
        var name: String

        var spelling: String { (kind == "long" ? "--" : "-") + name }
    }

    var kind: String
    var isRepeating: Bool
    var names: [Name]?
    var preferredName: Name?

    var takesValue: Bool { kind == "option" }

    static func all(of command: any ParsableCommand.Type) -> [DeclaredOption] {
        let info = try? BoundedDecoder().decode(ToolInfo.self, from: command._dumpHelp().utf8)
        return info?.command.arguments ?? []
    }

    /// A short option may also end a group of short flags, as in `-fn 3`.
    func matches(_ word: Substring) -> Bool {
        let isGroup = word.hasPrefix("-") && !word.hasPrefix("--")
        return (names ?? []).contains {
            $0.spelling == word || isGroup && $0.kind == "short" && word.hasSuffix($0.name)
        }
    }

    private struct ToolInfo: Decodable {
        struct Command: Decodable { var arguments: [DeclaredOption]? }

        var command: Command
    }
}
