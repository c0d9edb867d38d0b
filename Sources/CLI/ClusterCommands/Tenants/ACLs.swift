import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletModel
import MartletResources

struct ACLs: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "acl",
        abstract: "Add, list and remove ACLs, which say what a tenant's users may do.",
        discussion: """
            Once authentication is required, a request needs an ACL that allows it and none that \
            denies it. A tenant's admins are bound only by deny rules.
              martlet acl add --allow bob --producer --topic orders
              martlet acl add --allow bob --consumer --topic orders --group billing
              martlet acl add --allow bob --operation read,write --keyspace default
            """,
        subcommands: [Add.self, List.self, Remove.self]
    )

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add an ACL for each combination of user, resource, operation and host."
        )

        @OptionGroup var options: ACLOptions
        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            let acls = try options.acls()
            try await etcd.withClient { client, _ in
                let added = try await client.addACLs(acls, tenant: tenant.name)
                let existing = acls.count - added.acls.count
                added.show(
                    as: output.format,
                    headline: "added \(Count.of(added.acls.count, "ACL")) to tenant \(added.tenant)"
                        + (existing > 0 ? "; \(existing) already existed" : "")
                )
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List a tenant's ACLs, or those that match the options."
        )

        @OptionGroup var options: ACLOptions
        @OptionGroup var tenant: TenantOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func run() async throws {
            let matches = try options.filter()
            try await etcd.withClient { client, _ in
                let all = try await client.acls(tenant: tenant.name)
                let acls = all.acls.filter { matches($0, all.tenant) }
                output.show(
                    .list(acls.map { $0.value(in: all.tenant) }),
                    table: [TenantACL.header] + acls.map(\.cells)
                )
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove the ACLs that match the options.",
            discussion: """
                It removes what 'martlet acl list' shows for the same options. An option that is \
                left out matches every ACL, but a user or a resource is required.
                """
        )

        @OptionGroup var options: ACLOptions
        @OptionGroup var tenant: TenantOption
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: AdminOptions

        func validate() throws {
            guard options.namesUserOrResource else {
                throw ValidationError("Give --allow USER, --deny USER or a resource.")
            }
        }

        func run() async throws {
            let matches = try options.filter()
            try await etcd.withClient { client, target in
                let all = try await client.acls(tenant: tenant.name)
                var removed = ACLsResponse(
                    tenant: all.tenant,
                    acls: all.acls.filter { matches($0, all.tenant) }
                )
                guard !removed.acls.isEmpty else {
                    throw CommandFailure(
                        failure: "no ACL of tenant \(all.tenant) matches",
                        cause: "names are compared as written, and a prefixed ACL needs --prefix",
                        fix: "martlet acl list --tenant \(all.tenant)"
                            + target.connection.settings.flags
                    )
                }
                let plan = LossPlan(removing: removed.acls.map(ACLRule.init), tenant: all.tenant)
                if try confirmation.approve(plan) {
                    removed = try await client.removeACLs(removed.acls, tenant: all.tenant)
                }
                let verb = confirmation.dryRun ? "would remove" : "removed"
                removed.show(
                    as: output.format,
                    headline:
                        "\(verb) \(Count.of(removed.acls.count, "ACL")) from tenant \(all.tenant)"
                )
            }
        }
    }
}

extension ACLsResponse {
    fileprivate func show(as format: OutputFormat, headline: String) {
        OutputValue.list(acls.map { $0.value(in: tenant) }).show(as: format) {
            Output.message(headline)
            Table.showSection(TenantACL.header, acls.map(\.cells))
        }
    }
}

extension TenantACL {
    fileprivate static let header = [
        "USER", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST",
    ]

    private var permission: String { isDeny ? "deny" : "allow" }
    private var pattern: String { isPrefix ? "prefixed" : "literal" }

    fileprivate var cells: [String] {
        [user, permission, operation, resourceType, resourceName, pattern, host]
    }

    fileprivate func value(in tenant: String) -> OutputValue {
        [
            "tenant": .text(tenant), "user": .text(user), "permission": .text(permission),
            "operation": .text(operation), "resource_type": .text(resourceType),
            "resource_name": .text(resourceName), "pattern": .text(pattern), "host": .text(host),
        ]
    }
}
