import ArgumentParser
import MartletCLISupport

/// Appends the connection options of a command line to the `martlet` commands that a message suggests.
struct HintCompleter: Sendable {
    private static let login: Set = [
        "--context", "--cert", "--key", "--user", "--password-file", "--token-file",
    ]
    private static let connection: Set = login.union(["--endpoints", "--cacert"])
    private static let otherEndpoints: Set = ["--brokers", "--kafka-endpoints", "--etcd-endpoints"]

    /// The connection options of mirrors and object stores start like these.
    private static let families = ["--source", "--target", "--object-store"]

    /// The commands in which `--keyspace` selects where the command acts.
    private static let inKeyspace: Set = ["kv", "lease", "alarm", "snapshot", "bench", "query"]

    /// The caller's command line, with the command first.
    let words: [String]

    /// False if someone else will run the suggested commands.
    var carriesLogin = true

    func completing(_ text: String) -> String {
        var (done, rest) = ("", text[...])
        while let start = rest.firstRange(of: "martlet ")?.upperBound {
            done += rest[..<start]
            let (length, options) = suggestion(in: rest[start...])
            done += String(rest[start...].prefix(length)) + options
            rest = rest[start...].dropFirst(length)
        }
        return done + rest
    }

    /// The length of the command at the start of `text`, and the options that it lacks.
    private func suggestion(in text: Substring) -> (length: Int, options: String) {
        let marks = ["'", "`", ")", ";", ", ", ": ", " (", " >", " |", " &&", "\n"]
        let end = marks.compactMap { text.firstRange(of: $0)?.lowerBound }.min() ?? text.endIndex
        let all = text[..<end].split(separator: " ", omittingEmptySubsequences: false).map(
            String.init
        )
        guard let (command, path) = try? CommandPath.check(all, under: Martlet.self),
            command.configuration.subcommands.isEmpty, !all.contains("--help"), all[0] != "context"
        else { return (0, "") }
        let declared = DeclaredOption.all(of: command)
        var arguments = declared.filter { $0.kind == "positional" }[...]
        var count = path.count { $0 == " " }
        while count < all.count {
            if let option = declared.first(where: { $0.matches(all[count][...]) }) {
                count += option.takesValue ? 2 : 1
            } else if let argument = arguments.first, !all[count].isEmpty {
                if !argument.isRepeating { arguments.removeFirst() }
                count += 1
            } else {
                break
            }
        }
        let own = all.prefix(count)
        let lacking = carried.filter { name, _ in
            !own.contains(name) && declared.contains { $0.matches(name[...]) }
                && (name != "--keyspace" || Self.inKeyspace.contains(all[0]))
        }
        let needsTarget =
            all[0] == "mirror" && words.first != "mirror"
            && !own.contains { $0.hasPrefix("--target") }
        let options = needsTarget ? asMirrorTarget : lacking.map(Hints.option).joined()
        return (own.joined(separator: " ").count, options)
    }

    /// The caller's connection as options of `mirror`, whose flags have other names.
    private var asMirrorTarget: String {
        let given = carried.filter { Self.connection.contains($0.name) }
        let arguments = given.flatMap { [$0.name, $0.value] }
        guard let options = try? KafkaOptions.parse(arguments),
            let settings = try? options.shared.settings(for: .kafka, endpoints: options.endpoints)
        else { return "" }
        if case .context(let name) = settings.origin, given.allSatisfy({ $0.name == "--context" }) {
            return Hints.option("--target", name)
        }
        return settings.options(prefix: "--target-")
    }

    private var carried: [(name: String, value: String)] {
        // The options of `context` describe a connection, and do not make one.
        guard let first = words.first, first != "context",
            let command = try? CommandPath.check(words, under: Martlet.self).command
        else { return [] }
        let declared = DeclaredOption.all(of: command).filter(\.takesValue)
        var rest = words.prefix { $0 != "--" }
        var found: [(name: String, value: String)] = []
        while let word = rest.popFirst() {
            let name = String(word.prefix { $0 != "=" })
            guard declared.contains(where: { $0.matches(name[...]) }),
                let value = name == word ? rest.popFirst() : String(word.dropFirst(name.count + 1))
            else { continue }
            if Self.otherEndpoints.contains(name) {
                found.append(("--endpoints", value))
            } else if Self.connection.contains(name)
                || Self.families.contains(where: name.hasPrefix)
                || name == "--keyspace" && Self.inKeyspace.contains(first)
            {
                found.append((name, value))
            }
        }
        return found.filter { carriesLogin || !Self.login.contains($0.name) }
    }
}
