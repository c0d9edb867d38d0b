import ArgumentParser
import MartletCLISupport
import MartletController
import MartletHost
import MartletModel

/// What the ACLs must allow for a command, because etcd's and Kafka's protocols do not say it in a denial.
struct CommandPermissions {
    /// Where a command line names a resource.
    enum Source {
        case firstArgument

        /// The arguments after the first `skipping`.
        case arguments(skipping: Int)
        case option(String, default: String? = nil)
        case fixed(String)

        /// The keyspace of the connection.
        case keyspace

        /// The keys that start with the first argument, in that keyspace.
        case keys

        /// The tenant itself, which has no name.
        case cluster
    }

    /// An option of `martlet acl add`, and the names that it gets.
    typealias Resource = (option: String, source: Source)
    private typealias Row = (commands: [String], operations: String, resources: [Resource])

    /// By command, or by group for its commands that have no entry.
    ///
    /// Commands that need more than their command line tells put that in their `Denial`.
    static let table: [String: CommandPermissions] = {
        let entries: [(String, CommandPermissions)] = (dataRows + adminRows).flatMap { row in
            let permissions = CommandPermissions(
                operations: row.operations,
                resources: row.resources
            )
            return row.commands.map { ($0, permissions) }
        }
        return Dictionary(uniqueKeysWithValues: entries)
    }()

    private static var dataRows: [Row] {
        let keyspace: Resource = ("keyspace", .keyspace)
        let keys: Resource = ("keyspace", .keys)
        let flagSet: Resource = ("flag-set", .option("--set", default: "default"))
        let topic: Resource = ("topic", .firstArgument)
        let group: Resource = ("group", .firstArgument)
        let subject: Resource = ("subject", .firstArgument)
        let service: Resource = ("service", .firstArgument)
        let cacheKey: Resource = ("cache-key", .firstArgument)
        let cache: Resource = ("cache-key", .fixed("*"))
        return [
            (["kv get", "kv watch", "kv history", "kv deleted"], "read", [keys]),
            (["kv put"], "write", [keys]),
            (["kv del", "kv revert"], "read,write", [keys]),
            (["lease list", "lease describe"], "read", [keyspace]),
            (["lease grant"], "write", [keyspace]),
            (["lease revoke"], "read,write", [keyspace]),
            (["snapshot save"], "read,alter", [keyspace]),
            (["alarm clear", "keyspace compact"], "alter", [keyspace]),
            (["keyspace create"], "create", [("keyspace", .firstArgument)]),
            (["keyspace set"], "alter", [("keyspace", .firstArgument)]),
            (["keyspace drop"], "delete", [("keyspace", .firstArgument)]),
            (
                ["keyspace import", "keyspace abort-import"], "write,alter",
                [("keyspace", .firstArgument)]
            ),
            (["produce", "bench stream"], "write", [topic]),
            (["consume"], "read", [topic, ("group", .option("--group"))]),
            (["topic create"], "create", [topic]),
            (["topic describe"], "describe", [topic]),
            (["topic set"], "alter-configs", [topic]),
            (["topic accept-loss"], "read,alter-configs", [topic]),
            (["topic trim", "topic delete"], "delete", [("topic", .arguments(skipping: 0))]),
            (["group describe", "queue describe"], "describe", [group]),
            (["group reset", "queue reset"], "read", [group, ("topic", .option("--topic"))]),
            (["group delete", "queue delete"], "delete", [group]),
            (["queue consume"], "read", [group, ("topic", .arguments(skipping: 1))]),
            (["queue settings"], "describe-configs", [group]),
            (["schema get", "schema check", "schema describe"], "read", [subject]),
            (["schema register"], "write", [subject]),
            (["schema delete"], "delete", [subject]),
            (["schema config", "schema mode"], "describe-configs", [subject]),
            (["flag get", "flag evaluate", "flag history", "flag watch"], "read", [flagSet]),
            (
                ["flag apply", "flag enable", "flag disable", "flag rollback"], "read,write",
                [flagSet]
            ),
            (["flag delete"], "read,delete", [flagSet]),
            (["service describe", "service watch", "service policy get"], "read", [service]),
            (["service register", "service run", "service heartbeat"], "write", [service]),
            (["service drain", "service resume", "service deregister"], "write", [service]),
            (["service set-weight", "service certificate"], "write", [service]),
            (["service policy set", "service policy delete"], "alter", [service]),
            (["cache get"], "read", [cacheKey]),
            (["cache set", "cache delete"], "write", [cacheKey]),
            (["cache keys", "cache status"], "describe", [cache]),
            (["cache import"], "read,write", [cache]),
            (["cache flush"], "write,alter", [cache]),
        ]
    }

    /// Alter on the cluster makes an admin of the tenant, and in the default tenant a cluster admin.
    private static var adminRows: [Row] {
        let cluster: Resource = ("cluster", .cluster)
        return [
            (["audit"], "read", [("topic", .fixed(SystemTopic.audit))]),
            (["tenant usage"], "read", [("topic", .fixed(SystemTopic.usage))]),
            (["user list"], "describe", [cluster]),
            (["cluster config list", "cluster config get"], "describe-configs", [cluster]),
            (["cluster config"], "alter,alter-configs", [cluster]),
            (["user", "acl", "quota", "tenant", "export"], "alter", [cluster]),
            (["cache prefix", "schema import", "trash purge"], "alter", [cluster]),
            (["cluster", "backup", "doctor", "top", "debug"], "alter", [cluster]),
        ]
    }

    /// The commands and groups that no ACL of another tenant than the default one allows.
    private static let clusterWide: Set = [
        "cluster", "backup", "doctor", "debug", "tenant create", "tenant suspend", "tenant resume",
        "tenant update", "tenant delete",
    ]

    let operations: String
    let resources: [Resource]

    /// Says what the command in `words` needs, and how to grant it; nil if that is not known.
    static func explain(_ denial: Denial, _ error: CLIError, in words: [String]) -> CLIError? {
        guard let line = ParsedCommandLine(words) else { return nil }
        let namesOtherTenant: Bool = tenants(namedIn: line).contains {
            Hints.option("--tenant", $0) != denial.tenantOption
        }
        if !denial.tenantOption.isEmpty, namesOtherTenant || needsClusterAdmin(line) {
            return CLIError(
                failure: error.failure,
                cause: "the command needs a cluster admin; \(error.cause)",
                fix: "log in as an admin of the tenant 'default'"
            )
        }
        // No one grant is known to help, because the rights depend on the file.
        if ["apply", "diff"].contains(line.path) {
            return CLIError(
                failure: error.failure,
                cause: "the command needs rights to all that the file manages, and a deny rule "
                    + "overrides them, even one that the file adds",
                fix: "log in as one of the tenant's admins, whom no rule restricts, or check the "
                    + "rules in the file and in '\(denial.listCommand)'"
            )
        }
        let needs: [Denial.Need] =
            denial.needs.isEmpty ? needs(of: line, denial) : denial.needs
        // No ACL lets a client change the cluster's own topics and keyspaces.
        let isImpossible = needs.contains { need in
            let readable = need.operations == "read" ? [SystemTopic.audit, SystemTopic.usage] : []
            return need.resources.isEmpty
                || need.resources.compactMap(\.name).contains {
                    $0.hasPrefix("__") && !readable.contains($0)
                }
        }
        // In an ACL, the name `*` that the user has typed would stand for every resource.
        let isTooWide =
            !isForAll(line)
            && (line.arguments + line.options.values.joined()).contains { $0.hasSuffix("*") }
            && needs.contains { $0.resources.contains { $0.name == "*" } }
        guard !needs.isEmpty, !isImpossible, !isTooWide else { return nil }
        let lease: [String] =
            line.options["--lease"] == nil ? [] : ["write on all keys of the lease"]
        let subjects: String = (needs.map(\.subject) + lease).joined(separator: ", and ")
        let grants: String = needs.map { $0.command(for: denial) }.joined(separator: " && ")
        return CLIError(
            failure: error.failure,
            cause: "the command needs \(subjects); \(error.cause)",
            fix:
                "unless '\(denial.listCommand)' shows a deny rule, an admin can grant it: \(grants)"
        )
    }

    /// By the option, as the subject of a tenant command, or before the slash of a user or keyspace.
    private static func tenants(namedIn line: ParsedCommandLine) -> [String] {
        let given: [String] = line.options["--tenant"] ?? []
        guard let name = line.arguments.first else { return given }
        if line.pathAndGroups.contains("tenant") { return given + [name] }
        let isQualified: Bool = line.pathAndGroups.contains { $0 == "user" || $0 == "keyspace" }
        guard isQualified, let slash = name.firstIndex(of: "/") else { return given }
        return given + [String(name[..<slash])]
    }

    private static func needsClusterAdmin(_ line: ParsedCommandLine) -> Bool {
        switch line.path {
        case "cluster status": false
        case "quota set", "quota remove": line.options["--for-user"] == nil
        default: line.pathAndGroups.contains(where: clusterWide.contains)
        }
    }

    /// Whether the command needs its rights on all resources, whatever its arguments.
    private static func isForAll(_ line: ParsedCommandLine) -> Bool {
        if case .fixed? = table[line.path]?.resources.first?.source { true } else { false }
    }

    /// The table's entry, unless the command line or the denial calls for another.
    private static func needs(of line: ParsedCommandLine, _ denial: Denial) -> [Denial.Need] {
        guard let row = line.pathAndGroups.lazy.compactMap({ table[$0] }).first else { return [] }
        let first: String? = line.arguments.first
        let key = [(key: ByteArgument(argument: first ?? "").slice, end: ByteSlice.empty)]
        let admin = Denial.Need("alter", on: [("cluster", nil)])
        if let backing = denial.backingKeyspace {
            guard isForAll(line) else { return [.init(row.operations, onKeys: key, in: backing)] }
            let operations = line.path == "cache flush" ? "write" : row.operations
            return [.init(operations, on: [("keyspace", backing)])]
        }
        if case .keys? = row.resources.first?.source {
            return [.init(row.operations, onKeys: key, in: denial.keyspace)]
        }
        switch line.path {
        case "cluster status": return [admin, .init("describe", on: [("keyspace", "default")])]
        case "bench stream" where line.options["--op"] == ["consume"]:
            return [.init("read", on: [("topic", first)])]
        case "keyspace compact" where first != nil:
            return [.init(row.operations, on: [("keyspace", first)])]
        // The denial does not reveal which subjects have the ID.
        case "schema get" where first == nil: return [.init("read", on: [("subject", "SUBJECT")])]
        case "schema config", "schema mode":
            if first == nil || line.options["--set"] == ["import"] { return [admin] }
            let changes = ["--compatibility", "--normalize", "--no-normalize", "--reset", "--set"]
            if changes.contains(where: { line.options[$0] != nil }) {
                return [.init("alter-configs", on: [("subject", first)])]
            }
        case "topic set"
        where line.options["--partitions"] != nil || line.options["--replicas"] != nil:
            return [.init("alter,alter-configs", on: [("topic", first)])]
        case "queue settings" where line.arguments.count > 1:
            let topics = line.arguments.compactMap {
                $0.wholeMatch(of: /errors\.deadletterqueue\.topic\.name=(.+)/)?.1
            }
            return [.init("alter-configs", on: [("group", first)])]
                + topics.map { Denial.Need("write", on: [("topic", String($0))]) }
        default: break
        }
        let named: [(option: String, name: String?)] = row.resources.flatMap { resource in
            names(from: resource.source, in: line, denial).map { (resource.option, $0) }
        }
        return [.init(row.operations, on: named)]
    }

    private static func names(
        from source: Source,
        in line: ParsedCommandLine,
        _ denial: Denial
    ) -> [String?] {
        switch source {
        case .firstArgument: Array(line.arguments.prefix(1))
        case .arguments(let skipping): Array(line.arguments.dropFirst(skipping))
        case .option(let name, let fallback): line.options[name] ?? fallback.map { [$0] } ?? []
        case .fixed(let name): [name]
        case .keyspace, .keys: [denial.keyspace ?? "default"]
        case .cluster: [nil]
        }
    }
}

extension Denial.Need {
    fileprivate var subject: String {
        let names: [String] = resources.map { option, name in
            let noun: String = option.replacing("-", with: " ")
            let plural: String = option == "keyspace" ? "keys" : "\(noun)s"
            let type: String = isPrefix ? "the \(plural) that start with" : noun
            return name.map { "\(type) '\($0)'" } ?? "the \(type)"
        }
        let makesAdmin =
            operations.split(separator: ",").contains("alter")
            && resources.first?.option == "cluster"
        return "\(operations.replacing(",", with: " and ")) on \(names.joined(separator: " and "))"
            + (makesAdmin ? ", which makes an admin" : "")
    }

    fileprivate func command(for denial: Denial) -> String {
        let user: String = denial.tenantOption + Hints.option("--allow", denial.user ?? "USER")
        let start: String = "martlet acl add" + user + Hints.option("--operation", operations)
        let options: [String] = resources.map { option, name in
            name.map { Hints.verbatimOption("--\(option)", $0) } ?? " --\(option)"
        }
        // The names follow the connection's options, so that nothing in a key ends the command early.
        return Hints.completed(start) + options.joined() + (isPrefix ? " --prefix" : "")
    }
}

/// A command line that the parser has accepted, as its command, arguments and options.
private struct ParsedCommandLine {
    /// The command's name without `martlet`, and without aliases.
    let path: String
    private(set) var arguments: [String] = []

    /// The values of each option, by each of its names; a flag has none.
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
            } else {
                options[word] = []
            }
        }
        arguments += rest
    }

    /// The path, and then the groups that contain the command, innermost first.
    var pathAndGroups: [String] {
        let words = path.split(separator: " ")
        return words.indices.reversed().map { words[...$0].joined(separator: " ") }
    }
}
