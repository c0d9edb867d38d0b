import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletKeyspaceModel
import MartletResources
import MartletUserInput

struct CachePrefixes: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "prefix",
        abstract:
            "Choose which prefixes are durable or backed by a keyspace; all other keys are volatile.",
        subcommands: [List.self, Put.self, Restore.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the backed and durable prefixes."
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
                    rule.clearable == true ? "yes" : "no",
                ]
                return cells + status.durableCells
            }
            let header = ["PREFIX", "MODE", "KEYSPACE", "DELAY", "COMPACT", "CLEARABLE"]
            output.show(
                ["prefixes": .list(prefixes.map(\.output))],
                table: [header + CachePrefixStatus.durableHeader] + rows
            )
            for prefix in prefixes { prefix.warnOfMissingPartitions() }
        }
    }

    struct Put: AsyncParsableCommand {
        enum Mode: String, ExpressibleByArgument, CaseIterable {
            case volatile
            case writeThrough = "write-through"
            case writeBack = "write-back"
            case durable
        }

        enum Field: String, ExpressibleByArgument, CaseIterable {
            case regions
            case leaderRegion = "leader-region"
        }

        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Set a prefix's mode, which drops its cached keys.",
            discussion: """
                It needs a tenant admin, and returns once all nodes use the new mode. A durable prefix \
                keeps its keys, and the partitions and placement that are not given; another mode deletes them.

                Examples:
                  martlet cache prefix set user: --mode write-through --keyspace users
                  martlet cache prefix set orders: --mode durable --partitions 24
                  martlet cache prefix set orders: --mode volatile --accept durable-data
                """
        )

        @Argument(help: "The beginning of the keys, such as 'user:'; a durable one may be empty.")
        var prefix: String
        @Option(help: "Where writes go.") var mode: Mode

        @Option(
            help: ArgumentHelp(
                "The keyspace that holds the keys. (default: default)",
                valueName: "name"
            )
        )
        var keyspace: String?

        @Option(
            help: ArgumentHelp(
                "For write-back, when a write is flushed. (default: 1s)",
                valueName: "duration"
            ),
            transform: CacheCommand.milliseconds(in:)
        )
        var delay: Int64?

        @Flag(
            help:
                "Let the cache discard the history of the whole keyspace, which etcd clients then cannot read."
        )
        var compact = false

        @Flag(help: "Let FLUSHDB, FLUSHALL and 'cache flush' delete the prefix's stored keys.")
        var clearable = false

        @Option(
            help: ArgumentHelp(
                "For a new durable prefix, the number of partitions, which cannot be changed. (default: 12)",
                valueName: "count"
            )
        )
        var partitions: Int?

        @Option(
            help: ArgumentHelp("How many nodes hold each partition. (default: 3)", valueName: "3|5")
        )
        var replicas: Int64?

        @OptionGroup var location: RegionOptions

        @Option(help: ArgumentHelp("Clear a placement option. Repeatable.", valueName: "option"))
        var unset: [Field] = []

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        private var wanted: CachePrefixResource {
            var wanted = CachePrefixResource(nil, mode: .init(rawValue: mode.rawValue) ?? .volatile)
            wanted.keyspace = wanted.mode.hasKeyspace ? keyspace ?? "default" : nil
            (wanted.delayMs, wanted.partitions, wanted.replicas) = (
                delay.map { Int($0) }, partitions, replicas
            )
            (wanted.compact, wanted.clearable) = (compact ? true : nil, clearable ? true : nil)
            wanted.regions = unset.contains(.regions) ? [] : location.regions
            wanted.leaderRegion = unset.contains(.leaderRegion) ? "" : location.leaderRegion
            return wanted
        }

        func validate() throws {
            if mode == .volatile, keyspace != nil || compact || clearable {
                throw ValidationError(
                    "a volatile prefix has no --keyspace, --compact or --clearable"
                )
            }
            if mode != .writeBack, delay != nil {
                throw ValidationError("only write-back has a --delay")
            }
            if mode == .durable, keyspace != nil || compact {
                throw ValidationError("a durable prefix has no --keyspace or --compact")
            }
            if mode != .durable, partitions != nil || wanted.hasPlacement {
                throw ValidationError(
                    "only a durable prefix has --partitions, --replicas and regions"
                )
            }
            if unset.contains(.regions) && location.regions != nil
                || unset.contains(.leaderRegion) && location.leaderRegion != nil
            {
                throw ValidationError("an option cannot be both given and unset")
            }
        }

        func run() async throws {
            let method: ServiceRequest.Method = mode == .volatile ? .delete : .put
            var request = ServiceRequest(
                "cache.prefix",
                method,
                ["cache", "prefix"],
                query: ["prefix": prefix]
            )
            if mode != .volatile { request = try request.with(wanted) }
            let stored: CachePrefixStatus? = try await http.withServices { client in
                guard let approved = try await approve(request, with: client) else { return nil }
                guard mode == .volatile else {
                    return try await client.call(approved) as CachePrefixStatus
                }
                try await client.send(approved)
                return nil
            }
            guard let stored else {
                let result: OutputValue = ["prefix": .text(prefix), "mode": .text(mode.rawValue)]
                let verb = confirmation.dryRun ? "would be" : "is"
                return output.show(
                    result,
                    message: "prefix \(prefix.isEmpty ? "''" : prefix) \(verb) \(mode.rawValue)"
                )
            }
            stored.show(output)
            guard !compact, mode != .durable else { return }
            Output.note(
                "overwritten values take room until the keyspace is compacted: "
                    + "add --compact unless etcd clients need its history"
            )
        }

        /// Returns the request to send, or nil in a dry run.
        private func approve(
            _ request: ServiceRequest,
            with client: ServicesClient
        ) async throws -> ServiceRequest? {
            guard confirmation.acceptedRisks.contains(CachePrefixResource.dataRisk) else {
                return try await confirmation.approve(request, with: client) ? request : nil
            }
            // The size in this plan changes with every write, so it is not compared after the prompt.
            var (preview, approved) = (request, request)
            (preview.query["dry_run"], preview.effect) = ("true", .read)
            let plan = try await (client.call(preview) as PlanResponse).plan
            approved.query["accept"] = plan.risks.first?.name
            let name = plan.risks.isEmpty || prefix.isEmpty ? nil : prefix
            return try confirmation.approve(plan, typing: name) ? approved : nil
        }
    }

    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restore",
            abstract: "Restore a durable prefix, or its missing partitions, from the trash.",
            discussion: """
                With --id and --partitions, it also reattaches partitions that have lost their prefix. \
                To restore from a backup, use 'martlet backup restore ID --cache-prefix PREFIX'.
                """
        )

        @Argument(help: "The prefix that was durable.") var prefix: String

        @Option(help: "The ID in the partitions' names, __martlet_durable_ID_INDEX.")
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
                guard try await confirmation.approve(request, with: client) else { return nil }
                return try await client.call(request) as CachePrefixStatus
            }
            guard let stored else {
                let result: OutputValue = ["prefix": .text(prefix), "mode": .text("durable")]
                return output.show(result, message: "would restore prefix '\(prefix)'")
            }
            stored.show(output)
        }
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
    static let durableHeader = ["PARTITIONS", "SIZE", "PLACEMENT"]

    var label: String { settings.name.isEmpty ? "''" : settings.name }

    var durableCells: [String] {
        guard let count = settings.partitions else { return ["-", "-", "-"] }
        let existing = count - (partitions.missingPartitions?.count ?? 0)
        return [
            existing == count ? "\(count)" : "\(existing)/\(count)",
            NumberText.size(partitions.bytes), placement,
        ]
    }

    var output: OutputValue {
        let common: OutputValue = [
            "prefix": .text(settings.name), "mode": .text(settings.mode.rawValue),
            "keyspace": .text(settings.keyspace ?? ""), "delay_ms": .integer(settings.delayMs),
            "compact": .flag(settings.compact == true),
            "clearable": .flag(settings.clearable == true),
        ]
        guard settings.mode == .durable else { return common }
        return common.appending([
            .init(name: "id", value: .optional(partitions.id)),
            .init(name: "partitions", value: .integer(settings.partitions)),
            .init(name: "missing_partitions", value: .texts(partitions.missingPartitions ?? [])),
            .init(name: "bytes", value: .integer(partitions.bytes)),
            .init(name: "replicas", value: .integer(settings.replicas)),
            .init(name: "regions", value: .texts(settings.regions ?? [])),
            .init(name: "leader_region", value: .optional(settings.leaderRegion)),
        ])
    }

    func warnOfMissingPartitions() {
        guard let missing = partitions.missingPartitions, !missing.isEmpty else { return }
        Output.warn(
            "prefix \(label) rejects the keys of its missing partitions \(missing.abridged()): "
                + "see 'martlet cache prefix restore --help'"
        )
    }

    fileprivate func show(_ options: OutputOptions) {
        let target = settings.partitions.map { "in \(Count.of($0, "partition")); \(placement)" }
        options.show(
            output,
            message: "prefix \(label) is \(settings.mode.rawValue) "
                + (target ?? "to keyspace \(settings.keyspace ?? "")")
        )
        warnOfMissingPartitions()
    }

    private var placement: String {
        var policy = settings.policy
        policy.replicas = settings.replicas ?? 0
        // The default also stands for one replica on each node of a smaller cluster.
        let isDefault = settings.replicas == CachePrefixResource.defaultReplicas
        return policy.text.map { isDefault ? "up to " + $0 : $0 } ?? "-"
    }
}
