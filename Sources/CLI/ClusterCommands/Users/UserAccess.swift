import ArgumentParser
import MartletAdminClient
import MartletCLISupport
import MartletHost
import MartletResources

// The subcommands of `martlet user` that use the admin API.
extension Users {
    struct Connections: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "connections",
            abstract: "List the connections of a tenant's users on all nodes."
        )

        @Argument(help: "Only this user's.") var name: String?
        @Option(help: "Select the etcd users of this keyspace instead.") var keyspace: String?
        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient {
                try await $0.connections(of: name, keyspace: keyspace, tenant: tenant.name).show(
                    output
                )
            }
        }
    }

    struct Disconnect: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "disconnect",
            abstract: "Close and list a user's connections. The user can connect again."
        )

        @Argument(help: "The user's name.") var name: String
        @Option(help: "Select the etcd users of this keyspace instead.") var keyspace: String?
        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient {
                try await $0.closeConnections(of: name, keyspace: keyspace, tenant: tenant.name)
                    .show(output)
            }
        }
    }

    struct Revoke: AsyncParsableCommand {
        enum Kind: String, ExpressibleByArgument, CaseIterable { case id, token, certificate }

        static let configuration = CommandConfiguration(
            commandName: "revoke",
            abstract: "Revoke one session, token or certificate. This cannot be undone."
        )

        @Argument(help: "What the value is.") var kind: Kind
        @Argument(
            help: "An ID from 'martlet user connections', or the file of a token or certificate."
        ) var value: String
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let text =
                switch kind {
                case .id: value
                case .token: try TokenFile.read(value)
                case .certificate: try firstCertificate()
                }
            try await http.withClient { client in
                let credential = [kind.rawValue: text]
                let plan = try await client.planRevocation(of: credential, tenant: tenant.name)
                guard try confirmation.approve(plan) else {
                    return output.show(["revoked": .flag(false)], message: "would \(plan.action)")
                }
                let id = try await client.revoke(credential, tenant: tenant.name).id
                output.show(["id": .text(id), "revoked": .flag(true)], message: "revoked \(id)")
            }
        }

        /// The file may also hold the private key, which must not be sent.
        private func firstCertificate() throws -> String {
            let text = try TextFile.read(value)
            guard let start = text.firstRange(of: "-----BEGIN CERTIFICATE-----")?.lowerBound,
                let end = text[start...].firstRange(of: "-----END CERTIFICATE-----")?.upperBound
            else { throw ValidationError("\(value) has no PEM certificate.") }
            return String(text[start..<end]) + "\n"
        }
    }

    struct Revocations: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revocations",
            abstract: "List the revoked credentials."
        )

        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                let all = try await client.revocations(tenant: tenant.name)
                output.show(
                    .list(all.map { ["id": .text($0.id), "revoked_at": .number($0.revokedAt)] }),
                    table: [["ID", "REVOKED"]] + all.map { [$0.id, UTCTime.text($0.revokedAt)] }
                )
            }
        }
    }

    struct Groups: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "groups",
            abstract: "List the groups of users."
        )

        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                let all = try await client.userGroups(tenant: tenant.name)
                output.show(
                    .list(all.map { ["name": .text($0.name), "members": .texts($0.members)] }),
                    table: [["GROUP", "MEMBERS"]]
                        + all.map { [$0.name, NameList.text($0.members)] }
                )
            }
        }
    }

    struct SetGroup: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set-group",
            abstract: "Replace the members of a group, which ACLs name as Group:NAME."
        )

        @Argument(help: "The group's name.") var name: String
        @Argument(help: "All its members.") var members: [String] = []
        @Flag(help: "Remove all members, which deletes the group.") var empty = false
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            guard members.isEmpty == empty else {
                throw ValidationError("Give either members or --empty.")
            }
            let members = try NameList.users(members, option: "<members>")
            try await http.withClient { client in
                let isApproved = try await confirmation.approve {
                    try await client.planUserGroup(name, members: members, tenant: tenant.name)
                }
                guard isApproved else { return }
                try await client.setUserGroup(
                    name,
                    members: members,
                    tenant: tenant.name,
                    accepting: confirmation.acceptedRisks
                )
            }
            output.show(
                ["name": .text(name), "members": .texts(members)],
                message: "group \(name) \(confirmation.dryRun ? "would have" : "has") "
                    + Count.of(members.count, "member")
            )
        }
    }
}

extension UserConnections {
    /// Fails after the output if a node did not answer.
    fileprivate func show(_ output: OutputOptions) throws {
        let values: [OutputValue] = items.map {
            [
                "user": .text($0.user), "node": .text($0.node), "protocol": .text($0.protocol),
                "host": .text($0.host), "opened_at": .number($0.openedAt),
                "credentials": .texts($0.credentials),
            ]
        }
        let rows = items.map {
            [
                $0.user, $0.node, $0.protocol, $0.host, UTCTime.text($0.openedAt),
                NameList.text($0.credentials),
            ]
        }
        output.show(
            .list(values),
            table: [["USER", "NODE", "PROTOCOL", "HOST", "OPENED", "CREDENTIALS"]] + rows
        )
        if total > items.count { Output.warn("showing \(items.count) of \(total) connections") }
        guard !unreachableNodes.isEmpty else { return }
        throw CommandFailure(
            failure: "some connections may be missing",
            cause: "no answer from \(NameList.text(unreachableNodes))",
            fix: "run the command again when these nodes are reachable"
        )
    }
}
