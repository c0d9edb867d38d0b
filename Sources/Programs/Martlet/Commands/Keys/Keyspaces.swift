import ArgumentParser
import Client
import NodeSettings
import Controller
import EtcdWire
import KeyspaceModel

struct Keyspaces: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "keyspace",
        abstract: "Create, list and drop keyspaces: isolated key-value stores in one cluster.",
        discussion: """
            A client selects a keyspace as follows:
              martlet       --keyspace orders
              gRPC          the header martlet-keyspace: orders
              etcdctl       --endpoints orders.keyspace.HOST:PORT, which must resolve to a node
            """,
        subcommands: [Create.self, List.self, Drop.self]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Create an empty keyspace.")

        @Argument(help: "The keyspace's name: 1 to 63 characters of a-z, 0-9 and -.")
        var name: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let response: CreateKeyspaceResponse = try await client.call(
                    .createKeyspace,
                    CreateKeyspaceRequest(name: name)
                )
                let group = response.keyspace?.group ?? 0
                output.show(
                    ["name": .text(name), "group": .number(Int64(group))],
                    message: "created keyspace \(name), group \(group)"
                )
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List the keyspaces with their leaders, revisions and sizes."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let response: ListKeyspacesResponse = try await client.call(
                    .listKeyspaces,
                    ListKeyspacesRequest()
                )
                let members = try await client.memberList().members
                let rows = response.keyspaces.map { Row($0, members) }
                output.show(.list(rows.map(\.value)), table: [Row.header] + rows.map(\.cells))
            }
        }
    }

    struct Drop: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Permanently delete a keyspace and its keys."
        )

        @Argument(help: "The keyspace's name.")
        var name: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                guard !confirmation.dryRun else { return try await preview(client) }
                try confirmation.askForName("keyspace", name)
                let _: DropKeyspaceResponse = try await client.call(
                    .dropKeyspace,
                    DropKeyspaceRequest(name: name)
                )
                output.show(
                    ["name": .text(name), "dropped": .flag(true)],
                    message: "dropped keyspace \(name)"
                )
            }
        }

        private func preview(_ client: EtcdClient) async throws {
            let response: ListKeyspacesResponse = try await client.call(
                .listKeyspaces,
                ListKeyspacesRequest()
            )
            let isDefault = name == KeyspaceName.ofDefault
            guard !isDefault, let keyspace = response.keyspaces.first(where: { $0.name == name })
            else {
                throw CommandFailure(
                    failure: "cannot drop keyspace '\(name)'",
                    cause: isDefault
                        ? "the default keyspace is permanent" : "there is no such keyspace",
                    fix: "martlet keyspace list"
                )
            }
            output.show(
                [
                    "name": .text(name), "dropped": .flag(false),
                    "bytes": .number(Int64(keyspace.bytes)),
                ],
                message:
                    "would drop keyspace \(name): \(keyspace.bytes) bytes at revision \(keyspace.revision)"
            )
        }
    }
}

extension Keyspaces {
    /// One row of `keyspace list`.
    private struct Row {
        static let header = ["KEYSPACE", "GROUP", "LEADER", "REVISION", "BYTES"]

        let keyspace: KeyspaceSummary
        let leader: String

        init(_ keyspace: KeyspaceSummary, _ members: [Member]) {
            self.keyspace = keyspace
            let member = members.first { $0.id == keyspace.leader }
            leader =
                keyspace.leader == 0
                ? "-" : member.map { $0.name.isEmpty ? $0.hex : $0.name } ?? "-"
        }

        var cells: [String] {
            [
                keyspace.name, "\(keyspace.group)", leader, "\(keyspace.revision)",
                "\(keyspace.bytes)",
            ]
        }

        var value: OutputValue {
            [
                "name": .text(keyspace.name), "group": .number(Int64(keyspace.group)),
                "leader": .text(String(keyspace.leader, radix: 16)),
                "revision": .number(keyspace.revision), "bytes": .number(Int64(keyspace.bytes)),
            ]
        }
    }
}
