import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletModel
import MartletNodeSettings
import MartletResources

struct Keyspaces: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "keyspace",
        abstract:
            "Create, list, place, compact, import and drop keyspaces: isolated key-value stores.",
        discussion: """
            A client selects a keyspace as follows:
              martlet       --keyspace orders
              gRPC          the header martlet-keyspace: orders
              etcdctl       --endpoints orders.keyspace.HOST:PORT, which must resolve to a node
            Except in 'compact', a cluster admin names a tenant's keyspace as TENANT/KEYSPACE.
            """,
        subcommands: [
            Create.self, List.self, Change.self, Compact.self, Import.self, AbortImport.self,
            Drop.self,
        ]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create an empty keyspace."
        )

        @Argument(help: "The keyspace's name: 1 to 63 characters of a-z, 0-9 and -.")
        var name: String

        @OptionGroup(title: "Placement") var placement: PlacementOptions
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let group = try await client.createKeyspace(name, policy: placement.policy).group
                output.show(
                    ["name": .text(name), "group": .number(Int64(group))],
                    message: "created keyspace \(name), group \(group)"
                )
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the keyspaces with their leaders, revisions, sizes and placement."
        )

        @Flag(help: "Also list the keyspaces that hold the partitions of durable cache prefixes.")
        var partitions = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let keyspaces = try await client.keyspaces().filter {
                    partitions || DurablePartition(storedName: $0.name) == nil
                }
                // A linearizable member list would fail on a node without a quorum.
                let list: MemberListResponse = try await client.call(
                    .memberList,
                    MemberListRequest(linearizable: false)
                )
                let members = list.members
                let names = MemberNames(members)
                let rows = keyspaces.map { Row($0, members, names) }
                output.show(.list(rows.map(\.value)), table: [Row.header] + rows.map(\.cells))
            }
        }
    }

    struct Drop: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drop",
            abstract: "Move a keyspace and its keys to the trash."
        )

        @Argument(help: "The keyspace's name.", completion: .keyspace)
        var name: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, target in
                try await target.connection.requireSafeDeletion()
                if confirmation.previews { _ = try await droppable(client) }
                var recovery = Recoverability.unknown
                let isApproved = try await confirmation.approve(typing: name) {
                    recovery = try await recoverability(client)
                    let names = try await client.keyspaces().map(\.name)
                    return .dropping(keyspace: name, recovery, among: names)
                } identity: {
                    try await client.keyspaces().first { $0.name == name }?.group
                }
                guard isApproved else { return try await preview(client) }
                try await client.dropKeyspace(name)
                output.show(
                    ["name": .text(name), "dropped": .flag(true)],
                    message: "dropped keyspace \(name)"
                )
                if case .trash = recovery { Output.note("to undo this, see 'martlet trash list'") }
            }
        }

        private func recoverability(_ client: EtcdClient) async throws -> Recoverability {
            let drop = confirmation.previews ? DropKeyspaceRequest(name: name) : nil
            return Recoverability(retention: try await client.trash(dryRun: drop).retentionMs)
        }

        private func droppable(_ client: EtcdClient) async throws -> KeyspaceSummary {
            let keyspaces = try await client.keyspaces()
            let isDefault = name.split(separator: "/").last == KeyspaceName.ofDefault[...]
            guard !isDefault, let keyspace = keyspaces.first(where: { $0.name == name })
            else {
                throw CommandFailure(
                    failure: "cannot drop keyspace '\(name)'",
                    cause: isDefault
                        ? "the default keyspace is permanent" : "there is no such keyspace",
                    fix: "martlet keyspace list"
                )
            }
            return keyspace
        }

        private func preview(_ client: EtcdClient) async throws {
            let keyspace = try await droppable(client)
            output.show(
                [
                    "name": .text(name), "dropped": .flag(false),
                    "bytes": .integer(keyspace.knownBytes),
                ],
                message: "would drop keyspace \(name): "
                    + (keyspace.knownBytes.map { "\($0) bytes at revision \(keyspace.revision)" }
                        ?? "its size is unknown")
            )
        }
    }
}

extension Keyspaces {
    /// One row of `keyspace list`.
    private struct Row {
        static let header = [
            "KEYSPACE", "GROUP", "LEADER", "REVISION", "SIZE", "QUOTA USED", "MEMORY", "REPLICAS",
            "POLICY",
        ]

        let keyspace: KeyspaceSummary
        let leader: String

        /// The members that hold the keyspace, or nil if all of them do.
        let replicas: [String]?

        init(_ keyspace: KeyspaceSummary, _ members: [Member], _ names: MemberNames) {
            self.keyspace = keyspace
            replicas = keyspace.replicas.isEmpty ? nil : keyspace.replicas.map { names[$0] }
            let member = members.first { $0.id == keyspace.leader }
            leader =
                keyspace.leader == 0
                ? "-" : member.map { $0.name.isEmpty ? $0.hex : $0.name } ?? "-"
        }

        private var quotaUse: String {
            guard let bytes = keyspace.knownBytes, let quota = keyspace.knownQuotaBytes else {
                return "-"
            }
            let percent = NumberText.decimal(Double(bytes) / Double(quota) * 100, 0)
            return (["\(percent)%"] + keyspace.alarms).joined(separator: ",")
        }

        var cells: [String] {
            [
                keyspace.name, "\(keyspace.group)", leader,
                keyspace.isImporting
                    ? "importing" : keyspace.revision > 0 ? "\(keyspace.revision)" : "-",
                NumberText.size(keyspace.knownBytes), quotaUse,
                NumberText.size(keyspace.knownMemoryBytes),
                replicas?.joined(separator: ",") ?? "all",
                keyspace.policy?.text ?? "-",
            ]
        }

        var value: OutputValue {
            [
                "name": .text(keyspace.name), "group": .number(Int64(keyspace.group)),
                "leader": .text(String(keyspace.leader, radix: 16)),
                "revision": .number(keyspace.revision), "bytes": .integer(keyspace.knownBytes),
                "replicas": replicas.map(OutputValue.texts) ?? .null,
                "policy": (keyspace.policy ?? KeyspacePolicy()).value,
                "importing": .flag(keyspace.isImporting),
                "quota_bytes": .integer(keyspace.knownQuotaBytes),
                "memory_bytes": .integer(keyspace.knownMemoryBytes),
                "alarms": keyspace.knownAlarms.map(OutputValue.texts) ?? .null,
            ]
        }
    }
}
