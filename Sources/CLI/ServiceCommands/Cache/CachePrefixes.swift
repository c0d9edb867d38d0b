import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletHost
import MartletModel
import MartletResources

struct CachePrefixes: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "prefix",
        abstract:
            "Choose which keys are durable, volatile or backed by a keyspace; the longest matching prefix decides.",
        subcommands: [List.self, Put.self, Remove.self, Restore.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the prefixes with their modes."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let prefixes = try await http.withServices { try await $0.cachePrefixes() }
            let rows = prefixes.map { status -> [String] in
                let rule = status.settings
                let cells: [String] = [
                    status.label, rule.mode.rawValue,
                    rule.mode.hasKeyspace ? rule.keyspace ?? "" : "-",
                    rule.delayMs.map { "\($0)ms" } ?? "-", rule.compact == true ? "yes" : "no",
                    rule.clearable == true || rule.mode == .volatile ? "yes" : "no",
                ]
                return cells + status.durableCells
            }
            let header = ["PREFIX", "MODE", "KEYSPACE", "DELAY", "COMPACT", "CLEARABLE"]
            output.show(
                ["prefixes": .list(prefixes.map(\.output))],
                table: [header + CachePrefixStatus.durableHeader] + rows
            )
            for prefix in prefixes { prefix.showNotices() }
        }
    }

    struct Put: AsyncParsableCommand {
        typealias Fields = ResourceOptions<CachePrefixResource>

        struct Mode: ExpressibleByArgument {
            static let allValueStrings = CachePrefixResource.Mode.allCases.map(\.rawValue)
            static var defaultCompletionKind: CompletionKind { .list(allValueStrings) }

            let value: CachePrefixResource.Mode

            init?(argument: String) {
                guard let value = CachePrefixResource.Mode(rawValue: argument) else { return nil }
                self.value = value
            }
        }

        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Set a prefix's mode or its number of partitions; it keeps its keys.",
            discussion: """
                It needs a tenant admin, and returns once all nodes use the new mode. A prefix keeps \
                the settings that are not given, as far as its new mode has them; --no-compact and \
                --no-clearable turn those off. The prefix '' covers all other keys, \
                and is durable and clearable until you change it.

                Examples:
                  martlet cache prefix set user: --mode write-through --keyspace users
                  martlet cache prefix set orders: --mode durable --partitions 24
                  martlet cache prefix set page: --mode volatile
                """
        )

        @Argument(help: "The beginning of the keys, such as 'user:'; empty for all keys.")
        var prefix: String
        @Option(
            name: .customLong("mode"),
            help: ArgumentHelp("Where writes go.", valueName: "mode")
        )
        var choice: Mode
        @OptionGroup var fields: Fields

        @Option(
            help: ArgumentHelp("Clear a placement option. Repeatable.", valueName: "option"),
            completion: .list(Fields.Clearable.allValueStrings)
        )
        var unset: [Fields.Clearable] = []

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        private var mode: CachePrefixResource.Mode { choice.value }

        private func declared() throws -> CachePrefixResource {
            try fields.resource(
                ["prefix": .string(prefix), "mode": .string(mode.rawValue)],
                clearing: unset
            )
        }

        func validate() throws {
            let wanted = try declared()
            let isBacked = wanted.keyspace != nil || wanted.compact != nil
            if mode == .volatile, isBacked || wanted.clearable != nil {
                throw ValidationError(
                    "a volatile prefix has no --keyspace, --compact or --clearable"
                )
            }
            if mode != .writeBack, wanted.delayMs != nil {
                throw ValidationError("only write-back has a --delay")
            }
            if mode == .durable, isBacked {
                throw ValidationError("a durable prefix has no --keyspace or --compact")
            }
            if mode != .durable, wanted.partitions != nil || wanted.hasPlacement {
                throw ValidationError(
                    "only a durable prefix has --partitions, --replicas and regions"
                )
            }
        }

        func run() async throws {
            var wanted = try declared()
            wanted.prefix = nil
            let request = try ServiceRequest(
                "cache.prefix",
                .put,
                ["cache", "prefix"],
                query: ["prefix": prefix]
            )
            .with(wanted)
            let stored: CachePrefixStatus? = try await http.withServices { client in
                guard
                    let approved = try await confirmation.approve(request, of: prefix, with: client)
                else { return nil }
                return try await client.call(approved) as CachePrefixStatus
            }
            guard let stored else {
                let result: OutputValue = ["prefix": .text(prefix), "mode": .text(mode.rawValue)]
                return output.show(
                    result,
                    message: "prefix \(prefix.isEmpty ? "''" : prefix) would be \(mode.rawValue)"
                )
            }
            stored.show(output)
            guard stored.settings.compact != true, mode.hasKeyspace else { return }
            Output.note(
                "overwritten values take room until the keyspace is compacted: "
                    + "add --compact unless etcd clients need its history"
            )
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove a prefix's rule, and give its keys to the prefix that encloses it."
        )

        @Argument(help: "The prefix.") var prefix: String
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let request = ServiceRequest(
                "cache.prefix",
                .delete,
                ["cache", "prefix"],
                query: ["prefix": prefix]
            )
            try await http.withServices { client in
                guard
                    let approved = try await confirmation.approve(request, of: prefix, with: client)
                else { return }
                try await client.send(approved)
            }
            output.show(
                ["prefix": .text(prefix), "dry_run": .flag(confirmation.dryRun)],
                message: "\(confirmation.dryRun ? "would remove" : "removed") prefix '\(prefix)'"
            )
        }
    }

    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restore",
            abstract: "Restore a durable prefix's missing or replaced partitions from the trash.",
            discussion: """
                It undoes 'backup restore --replace'. With --id and --partitions, it also reattaches \
                partitions that have lost their prefix. \
                To restore from a backup, use 'martlet backup restore ID --cache-prefix PREFIX'.
                """
        )

        @Argument(help: "The prefix that was durable.") var prefix: String

        @Option(help: "The prefix's ID, as 'martlet doctor' or an error names it.")
        var id: String?

        @Option(
            help: ArgumentHelp("The number of partitions that the prefix had.", valueName: "count")
        )
        var partitions: Int?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let query = ["prefix": prefix, "id": id, "partitions": partitions.map { "\($0)" }]
            let request = ServiceRequest(
                "cache.restore",
                .put,
                ["cache", "prefix", "restore"],
                query: query
            )
            let stored: CachePrefixStatus? = try await http.withServices { client in
                guard
                    let approved = try await confirmation.approve(request, of: prefix, with: client)
                else { return nil }
                return try await client.call(approved) as CachePrefixStatus
            }
            guard let stored else {
                let result: OutputValue = ["prefix": .text(prefix), "mode": .text("durable")]
                return output.show(result, message: "would restore prefix '\(prefix)'")
            }
            stored.show(output)
        }
    }
}

extension Confirmation {
    /// Returns the request to send, or nil in a dry run.
    fileprivate func approve(
        _ request: ServiceRequest,
        of prefix: String,
        with client: ServicesClient
    ) async throws -> ServiceRequest? {
        var approved: ServiceRequest = request
        approved.query["accept"] =
            acceptedRisks.isEmpty ? nil : acceptedRisks.joined(separator: ",")
        let isTyped: Bool = acceptedRisks.contains(CachePrefixResource.dataRisk) && !prefix.isEmpty
        return try await approve(request, with: client, typing: isTyped ? prefix : nil)
            ? approved : nil
    }
}

extension ServicesClient {
    private struct PrefixPage: Decodable {
        let items: [CachePrefixStatus]
    }

    func cachePrefixes() async throws -> [CachePrefixStatus] {
        let page: PrefixPage = try await call(
            ServiceRequest("cache.prefixes", .get, ["cache", "prefixes"])
        )
        return page.items
    }
}

extension CachePrefixStatus {
    static let durableHeader = ["PARTITIONS", "KEYS", "SIZE", "PLACEMENT"]

    var label: String { settings.name.isEmpty ? "''" : settings.name }

    var durableCells: [String] {
        guard let count = settings.partitions else { return ["-", "-", "-", "-"] }
        let existing = count - (partitions.missingPartitions?.count ?? 0)
        return [
            existing == count ? "\(count)" : "\(existing)/\(count)",
            activity.keys.map { "\($0)" } ?? "-", NumberText.size(partitions.bytes), placement,
        ]
    }

    var output: OutputValue {
        let common: OutputValue = [
            "prefix": .text(settings.name), "mode": .text(settings.mode.rawValue),
            "keyspace": .text(settings.keyspace ?? ""), "delay_ms": .integer(settings.delayMs),
            "compact": .flag(settings.compact == true),
            "clearable": .flag(settings.clearable == true), "move": .optional(activity.move),
        ]
        guard settings.mode == .durable else { return common }
        return common.appending([
            .init(name: "id", value: .optional(partitions.id)),
            .init(name: "partitions", value: .integer(settings.partitions)),
            .init(name: "missing_partitions", value: .texts(partitions.missingPartitions ?? [])),
            .init(name: "keys", value: .integer(activity.keys)),
            .init(name: "bytes", value: .integer(partitions.bytes)),
            .init(name: "replicas", value: .integer(settings.replicas)),
            .init(name: "regions", value: .texts(settings.regions ?? [])),
            .init(name: "leader_region", value: .optional(settings.leaderRegion)),
        ])
    }

    func showNotices() {
        if let move = activity.move { Output.note(move) }
        guard let missing = partitions.missingPartitions, !missing.isEmpty else { return }
        Output.warn(
            "prefix \(label) rejects the keys of \(Count.of(missing.count, "missing partition")): "
                + "see 'martlet cache prefix restore --help'"
        )
    }

    fileprivate func show(_ options: OutputOptions) {
        let target = settings.partitions.map { " in \(Count.of($0, "partition")); \(placement)" }
        options.show(
            output,
            message: "prefix \(label) is \(settings.mode.rawValue)"
                + (target
                    ?? (settings.mode.hasKeyspace ? " to keyspace \(settings.keyspace ?? "")" : ""))
        )
        showNotices()
    }

    private var placement: String {
        var policy = settings.policy
        policy.replicas = settings.replicas ?? 0
        // The default also stands for one replica on each node of a smaller cluster.
        let isDefault = settings.replicas == CachePrefixResource.defaultReplicas
        return policy.text.map { isDefault ? "up to " + $0 : $0 } ?? "-"
    }
}
