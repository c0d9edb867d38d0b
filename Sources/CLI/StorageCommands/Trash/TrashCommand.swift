import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

struct TrashCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "trash",
        abstract: "List, restore and purge deleted topics, keyspaces and tenants.",
        discussion: """
            The cluster setting trash.retention.ms decides how long a deletion can be undone; the default is a day. \
            A cluster admin names a tenant's item as TENANT/NAME.

            Examples:
              martlet cluster config set trash.retention.ms=3d
              martlet trash list
              martlet trash restore orders --rename-existing orders-recreated --accept stored-offsets
            """,
        subcommands: [List.self, Restore.self, Purge.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the deleted topics, keyspaces and tenants that can be restored.",
            discussion: "SIZE is that of one replica; a dash means empty or not yet known."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            try await etcd.withClient { client, _ in
                let trash = try await client.trash()
                var names = PrefixNames()
                if trash.items.map(\.title).contains(where: PrefixNames.isNeeded) {
                    await names.read(from: client)
                }
                let header = ["ITEM", "KIND", "DELETED", "EXPIRES", "PARTITIONS", "SIZE", "NAME"]
                output.show(
                    .list(
                        trash.items.map { item in
                            item.value.appending(
                                names.prefix(of: item).map {
                                    [.init(name: "cache_prefix", value: .text($0))]
                                } ?? []
                            )
                        }
                    ),
                    table: [header] + trash.items.map { $0.cells(names) }
                )
                guard trash.retentionMs == 0 else { return }
                Output.note("deletions are permanent, because \(Trash.retentionSetting) is 0")
            }
        }
    }

    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restore",
            abstract:
                "Restore a deleted topic, keyspace or tenant with its data, offsets and settings."
        )

        @Argument(help: "The name that it had, or NAME~ID from the list.")
        var item: String

        @Option(
            name: .customLong("as"),
            help: .init("Restore it under this name.", valueName: "name")
        )
        var newName: String?

        @Option(
            help: .init(
                "If its name is taken, give the other topic or keyspace this name in the same step.",
                valueName: "name"
            )
        )
        var renameExisting: String?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func validate() throws {
            guard newName != "", renameExisting != "" else {
                throw ValidationError("--as and --rename-existing need a name.")
            }
        }

        func run() async throws {
            var known: TrashSummary?
            do {
                try await restore { known = $0 }
            } catch let failure as CommandFailure {
                throw failure.needing(known.map(needs) ?? [])
            }
        }

        /// Another name takes more, because ACLs go by name.
        private func needs(toRestore item: TrashSummary) -> [Denial.Need] {
            guard item.kind != "tenant" else { return [] }
            let name = newName ?? item.name
            let renamings = [(item.name, name)] + (renameExisting.map { [(name, $0)] } ?? [])
            return renamings.flatMap { old, new -> [Denial.Need] in
                guard old != new else { return [.init("create,delete", on: [(item.kind, old)])] }
                return [
                    .init("read,alter,delete", on: [(item.kind, old)]),
                    .init("create,write", on: [(item.kind, new)]),
                ]
            }
        }

        private func restore(onFinding report: (TrashSummary) -> Void) async throws {
            try await etcd.withClient { client, _ in
                let trash = try await client.trash()
                let found = try trash.item(item)
                report(found)
                var request = RestoreTrashRequest(
                    id: found.id,
                    name: newName ?? "",
                    renameExisting: renameExisting ?? "",
                    dryRun: true
                )
                var result = RestoreTrashResponse()
                let isApproved = try await confirmation.approve {
                    result = try await client.call(.restoreTrash, request)
                    return await LossPlan(
                        restoring: found,
                        as: result,
                        from: trash.items,
                        readers: readers
                    )
                }
                (request.dryRun, request.acceptOldAccess) = (false, result.hasOldAccess)
                if isApproved { result = try await client.call(.restoreTrash, request) }
                let dryRun = confirmation.dryRun
                let renamed = result.renamedExisting.isEmpty ? nil : result.renamedExisting
                let other = renamed.map {
                    "; the other \(result.name) \(dryRun ? "would become" : "is now") \($0)"
                }
                output.show(
                    [
                        "id": .integer(found.id), "kind": .text(found.kind),
                        "name": .text(result.name), "renamed_existing": .optional(renamed),
                        "restored": .flag(!dryRun),
                    ],
                    message: "\(dryRun ? "would restore" : "restored") \(found.kind) \(result.name)"
                        + (other ?? "")
                )
            }
        }

        private func readers(of topic: String) async throws -> [String] {
            let kafka = try Connection(etcd.shared.settings(for: .kafka, endpoints: etcd.endpoints))
            try await kafka.locate()
            return try await KafkaClient.withConnection(to: kafka.addresses, kafka.access) {
                try await $0.groups.readers(of: topic)
            }
        }
    }

    struct Purge: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "purge",
            abstract: "Permanently erase items in the trash, and free their space."
        )

        @Argument(help: "The names that they had, or NAME~ID from the list.")
        var items: [String] = []

        @Flag(help: "Purge everything in the list, which for a cluster admin covers all tenants.")
        var all = false

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func validate() throws {
            guard items.isEmpty == all else { throw ValidationError("Give either items or --all.") }
        }

        func run() async throws {
            try await etcd.withClient { client, _ in
                let trash = try await client.trash()
                let named = Set(try items.map { try trash.item($0).id })
                let found = trash.items.filter { all || named.contains($0.id) }
                try await purge(found, isDryRun: true, client)
                let isApproved = try confirmation.approve(.purging(found))
                if isApproved { try await purge(found, isDryRun: false, client) }
                output.show(
                    ["items": .list(found.map(\.value)), "purged": .flag(isApproved)],
                    message:
                        "\(isApproved ? "purged" : "would purge") \(Count.of(found.count, "item"))"
                )
            }
        }

        private func purge(
            _ items: [TrashSummary],
            isDryRun: Bool,
            _ client: EtcdClient
        ) async throws {
            for item in items {
                let request = PurgeTrashRequest(id: item.id, dryRun: isDryRun)
                let _: PurgeTrashResponse = try await client.call(.purgeTrash, request)
            }
        }
    }
}

extension EtcdClient {
    func trash(dryRun: DropKeyspaceRequest? = nil) async throws(ClientError) -> ListTrashResponse {
        try await call(.listTrash, ListTrashRequest(dryRun: dryRun))
    }
}

extension ListTrashResponse {
    /// The only item with this name or label.
    fileprivate func item(_ text: String) throws -> TrashSummary {
        let matches = items.filter { $0.name == text || $0.label == text }
        if matches.count == 1 { return matches[0] }
        guard matches.isEmpty else {
            throw CommandFailure(
                failure: "'\(text)' is ambiguous",
                cause: "the trash has \(matches.count) items of that name",
                fix: "name one as NAME~ID; see 'martlet trash list'"
            )
        }
        throw CommandFailure(
            failure: "'\(text)' is not in the trash",
            cause:
                "it has expired, was restored, was purged by request or for space, or was deleted while the trash was off, "
                + "or this login may not describe it",
            fix: "see 'martlet trash list', and docs/operations/deleted.md"
        )
    }
}

extension TrashSummary {
    fileprivate func cells(_ names: PrefixNames) -> [String] {
        [
            label, title.hasSuffix(label) ? kind : names.resolving(title), UTCTime.text(deletedMs),
            isPaused ? "paused" : UTCTime.text(expiresMs),
            partitions > 0 ? "\(partitions)" : "-", NumberText.size(bytes > 0 ? bytes : nil),
            isNameTaken ? "taken" : "free",
        ]
    }

    fileprivate var value: OutputValue {
        [
            "id": .integer(id), "kind": .text(kind), "name": .text(name),
            "deleted_ms": .number(deletedMs), "expires_ms": .number(expiresMs),
            "paused": .flag(isPaused), "partitions": .number(partitions), "bytes": .number(bytes),
            "name_taken": .flag(isNameTaken),
        ]
    }
}
