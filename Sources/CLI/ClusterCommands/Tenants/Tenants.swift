import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

struct Tenants: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tenant",
        abstract: "Manage tenants: isolated sets of keyspaces, topics and users.",
        discussion: """
            Tenants need a cluster that requires authentication; see 'martlet cluster secure --help'. A \
            client's login or certificate, such as acme/alice, decides its tenant:
              martlet tenant create acme --admin alice
              martlet user create acme/alice
            """,
        subcommands: [
            Create.self, List.self, Describe.self, Update.self, Suspend.self, Resume.self,
            Delete.self, TenantUsage.self,
        ]
    )

    /// A tenant's name as an argument.
    ///
    /// It must not be empty, which the server would read as the caller's own tenant.
    struct Name: ExpressibleByArgument {
        let text: String

        init?(argument: String) {
            guard !argument.isEmpty else { return nil }
            text = argument
        }
    }

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a tenant with an empty default keyspace."
        )

        @Argument(help: "The tenant's name: 1 to 63 characters of a-z, 0-9 and -.")
        var name: Name

        @OptionGroup var fields: ResourceOptions<TenantResource>

        @Option(
            help: ArgumentHelp(
                "A limit of the whole tenant; see 'martlet quota --help'. Repeatable.",
                valueName: "name=value"
            )
        )
        var quota: [String] = []

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            let new = try fields.tenant
            let quotas = try QuotaArgument.limits(quota)
            try await etcd.withClient { client, _ in
                let tenant = try await client.createTenant(
                    name.text,
                    admins: new.admins ?? [],
                    regions: new.regions ?? [],
                    quotas: quotas
                )
                output.show(tenant.value, message: "created tenant \(tenant.name)")
                guard let admin = tenant.admins.first else {
                    return Output.note(
                        "it has no admin yet: martlet tenant update \(tenant.name) --admin USER"
                    )
                }
                let login = "\(tenant.name)/\(admin)"
                Output.note(
                    "its admin needs a password (martlet user create \(login)), or a client "
                        + "certificate with the common name \(login)"
                )
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the tenants."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            try await etcd.withClient { client, _ in
                let tenants = try await client.tenants()
                output.show(
                    .list(tenants.map(\.value)),
                    table: [TenantSummary.header] + tenants.map(\.cells)
                )
            }
        }
    }

    struct Describe: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "describe",
            abstract: "Show a tenant's state, admins, regions, resources and quotas."
        )

        @Argument(help: "The tenant's name. (default: your own)")
        var name: Name?

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            try await etcd.withClient { client, _ in
                let tenant = try await client.describeTenant(name?.text)
                tenant.detailedValue.show(as: output.format) {
                    Table.show([TenantSummary.header, tenant.cells])
                    Table.showSection(QuotaRow.header, QuotaRow.all(of: tenant).map(\.cells))
                }
            }
        }
    }

    struct Update: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "update",
            abstract: "Replace a tenant's admins or regions.",
            discussion: "Each option replaces the whole list. 'martlet quota set' changes quotas."
        )

        @Argument(help: "The tenant's name.")
        var name: Name

        @OptionGroup var fields: ResourceOptions<TenantResource>

        @Flag(help: "Remove all admins.")
        var noAdmins = false

        @Flag(help: "Allow all regions.")
        var allRegions = false

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func validate() throws {
            if noAdmins, fields.values["admins"] != nil {
                throw ValidationError("--no-admins cannot be combined with --admin.")
            }
            if allRegions, fields.values["regions"] != nil {
                throw ValidationError("--all-regions cannot be combined with --regions.")
            }
            guard noAdmins || allRegions || !fields.values.isEmpty else {
                throw ValidationError("Give --admin, --no-admins, --regions or --all-regions.")
            }
        }

        func run() async throws {
            let given = try fields.tenant
            let (admins, regions) = (noAdmins ? [] : given.admins, allRegions ? [] : given.regions)
            try await etcd.withClient { client, _ in
                if confirmation.previews {
                    let update = UpdateTenantRequest(name.text, admins: admins, regions: regions)
                    let request = DescribeTenantRequest(name: name.text, dryRun: update)
                    let _: TenantResponse = try await client.call(.describeTenant, request)
                }
                let isApproved = try await confirmation.approve(changing: name.text, client) {
                    LossPlan(updating: $0, admins: admins)
                }
                guard isApproved else {
                    return output.show(
                        ["name": .text(name.text)],
                        message: "would update tenant \(name.text)"
                    )
                }
                let tenant = try await client.updateTenant(
                    name.text,
                    admins: admins,
                    regions: regions
                )
                output.show(
                    tenant.value,
                    message: "updated tenant \(tenant.name): "
                        + "admins \(NameList.text(tenant.admins, ifEmpty: "none")); "
                        + "regions \(NameList.text(tenant.regions, ifEmpty: "all"))"
                )
            }
        }
    }

    struct Suspend: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "suspend",
            abstract: "Reject all clients of a tenant, and keep its data."
        )

        @Argument(help: "The tenant's name.")
        var name: Name

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            try await etcd.withClient { client, _ in
                var tenant = try await client.describeTenant(name.text)
                try tenant.requireNotDefault(to: "suspend")
                let isApproved = try await confirmation.approve(changing: name.text, client) {
                    LossPlan(updating: $0, suspends: true)
                }
                if isApproved { tenant = try await client.setSuspended(true, tenant: name.text) }
                let verb = confirmation.dryRun ? "would suspend" : "suspended"
                output.show(tenant.value, message: "\(verb) tenant \(tenant.name)")
            }
        }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "End a tenant's suspension."
        )

        @Argument(help: "The tenant's name.")
        var name: Name

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            try await etcd.withClient { client, _ in
                let tenant = try await client.setSuspended(false, tenant: name.text)
                output.show(tenant.value, message: "resumed tenant \(tenant.name)")
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Move a tenant to the trash, with its keyspaces, topics and users."
        )

        @Argument(help: "The tenant's name.")
        var name: Name

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            try await etcd.withClient { client, target in
                try await target.connection.requireSafeDeletion()
                var tenant = try await client.describeTenant(name.text)
                try tenant.requireNotDefault(to: "delete")
                let trash: ListTrashResponse = try await client.call(.listTrash, ListTrashRequest())
                let isApproved = try await confirmation.approve(
                    changing: name.text,
                    typing: tenant.name,
                    client,
                    plan: { LossPlan(deleting: $0, Recoverability(retention: trash.retentionMs)) }
                )
                if isApproved { tenant = try await client.deleteTenant(name.text) }
                let verb = confirmation.dryRun ? "would delete" : "deleted"
                output.show(
                    tenant.value.appending([
                        OutputValue.Field(name: "deleted", value: .flag(!confirmation.dryRun))
                    ]),
                    message: "\(verb) tenant \(tenant.name) with \(tenant.contents)"
                )
                guard isApproved, trash.retentionMs > 0 else { return }
                Output.note("to undo this, run 'martlet trash restore \(tenant.name)'")
            }
        }
    }
}

extension Confirmation {
    /// Approves a change of a tenant, which needs a cluster admin.
    fileprivate func approve(
        changing name: String,
        typing typed: String? = nil,
        _ client: EtcdClient,
        plan: (TenantSummary) -> LossPlan
    ) async throws -> Bool {
        // Only a cluster admin may read the default tenant.
        if previews { _ = try await client.describeTenant("default") }
        return try await approve(typing: typed) {
            plan(try await client.describeTenant(name))
        } identity: {
            try await client.describeTenant(name).id
        }
    }
}

extension TenantSummary {
    fileprivate static let header = [
        "TENANT", "STATE", "ADMINS", "REGIONS", "KEYSPACES", "TOPICS", "PARTITIONS", "USERS",
        "ACLS",
    ]

    private var state: String { isSuspended ? "suspended" : "active" }

    fileprivate var cells: [String] {
        [name, state, NameList.text(admins), NameList.text(regions, ifEmpty: "all")]
            + [keyspaceCount, topicCount, partitionCount, userCount, aclCount].map { "\($0)" }
    }

    fileprivate var value: OutputValue {
        [
            "name": .text(name), "id": .integer(id), "state": .text(state),
            "admins": .texts(admins),
            "regions": .texts(regions), "keyspaces": .number(keyspaceCount),
            "topics": .number(topicCount), "partitions": .number(partitionCount),
            "users": .number(userCount), "acls": .number(aclCount),
            "quotas": Self.value(of: quotas),
        ]
    }

    fileprivate var detailedValue: OutputValue {
        let users = userQuotas.map {
            OutputValue.Field(name: $0.user, value: Self.value(of: $0.limits))
        }
        return value.appending([
            OutputValue.Field(name: "user_quotas", value: .fields(users)),
            OutputValue.Field(
                name: "client_quotas",
                value: .list(QuotaRow.ofClients(of: self).map(\.value))
            ),
        ])
    }

    private static func value(of limits: [QuotaLimit]) -> OutputValue {
        .fields(limits.map { OutputValue.Field(name: $0.name, value: .integer($0.value)) })
    }

    /// Fails before a prompt or a dry run, as the server would afterwards.
    fileprivate func requireNotDefault(to verb: String) throws(CommandFailure) {
        guard id == 0 else { return }
        throw CommandFailure(
            failure: "cannot \(verb) tenant '\(name)'",
            cause: "the default tenant is permanent, and its admins administer the cluster",
            fix: "name another tenant: martlet tenant list"
        )
    }
}

extension FieldOptions<OptionalFields<TenantResource>> {
    fileprivate var tenant: TenantResource {
        get throws {
            let tenant: TenantResource = try resource([:])
            do throws(ManifestError) {
                try tenant.validate()
            } catch {
                throw ValidationError(error.message)
            }
            return tenant
        }
    }
}
