import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletModel

struct QuotaCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "quota",
        abstract: "Set, list and remove the limits of tenants and their users.",
        discussion: """
            Counted on each node, for a tenant or a user:
              request-rate   requests per second
              write-rate     bytes written per second, such as 10MiB
              read-rate      bytes read per second
              connections    open connections
              watches        open etcd watches
            Counted across the cluster, for a tenant:
              storage        bytes in one replica of its topics and keyspaces
              partitions     partitions of all its topics
              keyspaces      keyspaces
            """,
        subcommands: [SetLimits.self, List.self, Remove.self]
    )

    /// The tenant or user whose quotas change.
    struct Subject: ParsableArguments {
        @OptionGroup var tenant: TenantOption

        @Option(
            help: ArgumentHelp(
                "A user of the tenant, or '*' for each user without that limit of its own. "
                    + "(default: the whole tenant)",
                valueName: "user"
            )
        )
        var forUser: String?

        func validate() throws {
            if forUser == "" { throw ValidationError("--for-user must not be empty.") }
        }

        func text(in tenant: TenantSummary) -> String {
            let user = forUser.map { $0 == "*" ? "each user of " : "user \($0) of " } ?? ""
            return "\(user)tenant \(tenant.name)"
        }
    }

    struct SetLimits: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Set quotas, and keep the others."
        )

        @Argument(
            help: ArgumentHelp(
                "Such as request-rate=500 or storage=10GiB.",
                valueName: "name=value"
            )
        )
        var quotas: [String]

        @OptionGroup var subject: Subject
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            let limits = try QuotaArgument.limits(quotas)
            try await etcd.withClient { client, _ in
                let tenant = try await client.setQuotas(
                    limits,
                    tenant: subject.tenant.name,
                    user: subject.forUser
                )
                let texts = limits.map { "\($0.name)=\(QuotaArgument.text(of: $0))" }
                output.show(
                    .list(QuotaRow.all(of: tenant).map(\.value)),
                    message: "set \(texts.joined(separator: ", ")) for \(subject.text(in: tenant))"
                )
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the quotas of a tenant, its users and its Kafka client IDs.",
            discussion: "To change the quota of a client ID, use kafka-configs.sh."
        )

        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            try await etcd.withClient { client, _ in
                let rows = QuotaRow.all(of: try await client.describeTenant(tenant.name))
                output.show(.list(rows.map(\.value)), table: [QuotaRow.header] + rows.map(\.cells))
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove quotas, so that there is no limit."
        )

        @Argument(help: ArgumentHelp("Such as request-rate.", valueName: "name"))
        var quotas: [String]

        @OptionGroup var subject: Subject
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            let names = try quotas.map { try QuotaArgument.kind(named: $0).name }
            try await etcd.withClient { client, _ in
                let before = QuotaRow.all(of: try await client.describeTenant(subject.tenant.name))
                let existing = before.filter { $0.user == subject.forUser && $0.client == nil }.map(
                    \.limit.name
                )
                let tenant = try await client.setQuotas(
                    [],
                    removing: names,
                    tenant: subject.tenant.name,
                    user: subject.forUser
                )
                let owner = subject.text(in: tenant)
                let removed = names.filter { existing.contains($0) }.joined(separator: ", ")
                for name in names where !existing.contains(name) {
                    Output.note("no \(name) quota was set for \(owner)")
                }
                output.show(
                    .list(QuotaRow.all(of: tenant).map(\.value)),
                    message: "removed \(removed.isEmpty ? "nothing" : removed) for \(owner)"
                )
            }
        }
    }
}

/// One limit of a tenant, a user or a Kafka client ID.
struct QuotaRow {
    static let header = ["TENANT", "USER", "QUOTA", "LIMIT", "CLIENT ID"]

    let tenant: String
    let user: String?
    let limit: QuotaLimit

    /// Empty for each client ID that has no limit of its own.
    var client: String?

    static func all(of tenant: TenantSummary) -> [QuotaRow] {
        tenant.quotas.map { QuotaRow(tenant: tenant.name, user: nil, limit: $0) }
            + tenant.userQuotas.flatMap { entry in
                entry.limits.map { QuotaRow(tenant: tenant.name, user: entry.user, limit: $0) }
            } + ofClients(of: tenant)
    }

    static func ofClients(of tenant: TenantSummary) -> [QuotaRow] {
        tenant.clientQuotas.flatMap { entry in
            let user = entry.user.isEmpty ? nil : entry.user
            return entry.limits.map {
                QuotaRow(tenant: tenant.name, user: user, limit: $0, client: entry.client)
            }
        }
    }

    var cells: [String] {
        [
            tenant, user ?? "-", limit.name, QuotaArgument.text(of: limit),
            client == "" ? "<default>" : client ?? "-",
        ]
    }

    var value: OutputValue {
        let value: OutputValue = [
            "tenant": .text(tenant), "user": .optional(user), "quota": .text(limit.name),
            "limit": .integer(limit.value),
        ]
        return client.map { value.appending([.init(name: "client_id", value: .text($0))]) } ?? value
    }
}
