import ArgumentParser
import MartletCLISupport
import MartletHost

/// What the ACLs must allow for a command, because etcd's and Kafka's protocols do not say it in a denial.
struct CommandPermissions {
    /// Where a command line names a resource.
    enum Source {
        case firstArgument

        /// The arguments after the first `skipping`.
        case arguments(skipping: Int)
        case option(String, default: String? = nil)

        /// The keyspace of the connection.
        case keyspace
    }

    /// An option of `martlet acl add`, and the names that it gets.
    typealias Resource = (option: String, source: Source)

    /// Commands that are missing here need an admin, or more than their command line tells.
    static let table: [String: CommandPermissions] = {
        let keyspace: Resource = ("keyspace", .keyspace)
        let flagSet: Resource = ("flag-set", .option("--set", default: "default"))
        let topic: Resource = ("topic", .firstArgument)
        let group: Resource = ("group", .firstArgument)
        let subject: Resource = ("subject", .firstArgument)
        let service: Resource = ("service", .firstArgument)
        let cacheKey: Resource = ("cache-key", .firstArgument)
        let rows: [(commands: [String], operations: String, resources: [Resource])] = [
            (["kv get", "kv watch", "kv history", "kv deleted"], "read", [keyspace]),
            (["kv put", "lease grant", "lease revoke"], "write", [keyspace]),
            (["kv del", "kv txn", "kv revert"], "read,write", [keyspace]),
            (["snapshot save"], "read,alter", [keyspace]),
            (["keyspace create"], "create", [("keyspace", .firstArgument)]),
            (["keyspace set"], "alter", [("keyspace", .firstArgument)]),
            (["keyspace drop"], "delete", [("keyspace", .firstArgument)]),
            (["produce"], "write", [topic]),
            (["consume"], "read", [topic, ("group", .option("--group"))]),
            (["topic create"], "create", [topic]),
            (["topic describe"], "describe", [topic]),
            (["topic set"], "alter,alter-configs", [topic]),
            (["topic trim", "topic delete"], "delete", [("topic", .arguments(skipping: 0))]),
            (["group describe", "queue describe"], "describe", [group]),
            (["group reset", "queue reset"], "read", [group, ("topic", .option("--topic"))]),
            (["group delete", "queue delete"], "delete", [group]),
            (["queue consume"], "read", [group, ("topic", .arguments(skipping: 1))]),
            (["schema get", "schema check", "schema describe"], "read", [subject]),
            (["schema register"], "write", [subject]),
            (["schema delete"], "delete", [subject]),
            (["flag get", "flag evaluate", "flag history", "flag watch"], "read", [flagSet]),
            (
                ["flag apply", "flag enable", "flag disable", "flag rollback"], "read,write",
                [flagSet]
            ),
            (["flag delete"], "read,delete", [flagSet]),
            (["service describe", "service watch", "service policy get"], "read", [service]),
            (["service register", "service run", "service heartbeat"], "write", [service]),
            (["service drain", "service resume", "service deregister"], "write", [service]),
            (["service policy set", "service policy delete"], "alter", [service]),
            (["cache get"], "read", [cacheKey]),
            (["cache set", "cache delete"], "write", [cacheKey]),
        ]
        let entries: [(String, CommandPermissions)] = rows.flatMap { row in
            let permissions = CommandPermissions(
                operations: row.operations,
                resources: row.resources
            )
            return row.commands.map { ($0, permissions) }
        }
        return Dictionary(uniqueKeysWithValues: entries)
    }()

    let operations: String
    let resources: [Resource]

    /// Says what the command in `words` needs, and how to grant it; nil if that is not known.
    static func explain(_ denial: Denial, _ error: CLIError, in words: [String]) -> CLIError? {
        guard let line = ParsedCommandLine(words), let needed = table[line.path] else { return nil }
        let named: [(option: String, name: String)] = needed.resources.flatMap { resource in
            names(from: resource.source, in: line, denial).map { (resource.option, $0) }
        }
        // No ACL lets a client change the cluster's own topics and keyspaces.
        guard !named.isEmpty, !named.contains(where: { $0.name.hasPrefix("__") }) else {
            return nil
        }
        let subjects: [String] = named.map { "\($0.option.replacing("-", with: " ")) '\($0.name)'" }
        let options: [String] = named.map { Hints.option("--\($0.option)", $0.name) }
        let user: String = denial.tenantOption + Hints.option("--allow", denial.user ?? "USER")
        let rule: String = user + Hints.option("--operation", needed.operations) + options.joined()
        let grant: String = "martlet acl add" + rule
        return CLIError(
            failure: error.failure,
            cause: "the command needs \(needed.operations.replacing(",", with: " and ")) on "
                + "\(subjects.joined(separator: " and ")); \(error.cause)",
            fix: "an admin can grant it: \(grant); a deny rule wins: \(denial.listCommand)"
        )
    }

    private static func names(
        from source: Source,
        in line: ParsedCommandLine,
        _ denial: Denial
    ) -> [String] {
        switch source {
        case .firstArgument: Array(line.arguments.prefix(1))
        case .arguments(let skipping): Array(line.arguments.dropFirst(skipping))
        case .option(let name, let fallback): line.options[name] ?? fallback.map { [$0] } ?? []
        case .keyspace: [denial.keyspace ?? "default"]
        }
    }
}

/// A command line that the parser has accepted, as its command, arguments and options.
private struct ParsedCommandLine {
    /// The command's name without `martlet`, and without aliases.
    let path: String
    private(set) var arguments: [String] = []

    /// The values of each option, by each of its names.
    private(set) var options: [String: [String]] = [:]

    init?(_ words: [String]) {
        guard let (command, typed) = try? CommandPath.check(words, under: Martlet.self) else {
            return nil
        }
        let depth: Int = typed.count { $0 == " " }
        path = (1..<depth + 1).compactMap {
            try? CommandPath.check(Array(words.prefix($0)), under: Martlet.self).command
                .configuration.commandName
        }.joined(separator: " ")
        let declared: [DeclaredOption] = DeclaredOption.all(of: command).filter(\.takesValue)
        var rest: ArraySlice<String> = words.dropFirst(depth)
        while let word = rest.popFirst(), word != "--" {
            let name: Substring = word.prefix { $0 != "=" }
            if let option = declared.first(where: { $0.matches(name) }) {
                let value: String? =
                    name == word ? rest.popFirst() : String(word.dropFirst(name.count + 1))
                for each in option.names ?? [] {
                    options[each.spelling, default: []].append(value ?? "")
                }
            } else if !word.hasPrefix("-") {
                arguments.append(word)
            }
        }
        arguments += rest
    }
}
