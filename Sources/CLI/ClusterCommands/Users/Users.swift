import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletCryptography
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

struct Users: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user",
        abstract: "Create, list and delete users.",
        discussion: """
            Users log in on the Kafka port with SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN and, after \
            'martlet cluster secure', on the etcd port too. A cluster admin names a tenant's user as \
            TENANT/USER. The first four commands connect to the etcd port, the others to the HTTP port. \
            A new password is prompted for, or read from standard input:
              martlet user create alice
              martlet user create alice < password.txt
            An application gets a generated password, access to a prefix and its clients' settings:
              martlet user create shop --prefix shop.
            """,
        subcommands: [
            Create.self, SetPassword.self, List.self, Delete.self, Connections.self,
            Disconnect.self, Revoke.self, Revocations.self, Groups.self, SetGroup.self,
        ]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a user, or with --prefix an application's login.",
            discussion: """
                With --prefix, it generates the password unless --new-password-file is given, and prints \
                the settings of etcd, Kafka and Redis clients. It can be repeated: an existing user gets \
                the access, and keeps its password.
                """
        )

        @Argument(help: "The user's name.")
        var name: String

        @Option(
            help: ArgumentHelp(
                "Allow the keys, topics, groups, transactional IDs, subjects and Redis keys that start with this. Repeatable.",
                valueName: "prefix"
            )
        )
        var prefix: [String] = []

        @OptionGroup var credentials: Credentials
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            guard prefix.isEmpty else {
                return try await ApplicationLogin(name, prefixes: prefix, credentials).create(
                    with: etcd,
                    output
                )
            }
            try await credentials.set(name, isNew: true, with: etcd)
            output.show(
                ["user": .text(name), "created": .flag(true)],
                message: "created user \(name)"
            )
        }
    }

    struct SetPassword: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "password",
            abstract: "Change a user's password, and end the logins that used the old one."
        )

        @Argument(help: "The user's name.")
        var name: String

        @OptionGroup var credentials: Credentials
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await credentials.set(name, isNew: false, with: etcd)
            output.show(
                ["user": .text(name), "changed": .flag(true)],
                message: "changed the password of \(name)"
            )
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the users and their SASL mechanisms."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let users = try await client.users()
                let rows = users.map(Row.init)
                output.show(.list(rows.map(\.value)), table: [Row.header] + rows.map(\.cells))
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a user with its grants, and end all its logins."
        )

        @Argument(help: "The user's name.")
        var name: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, target in
                try await target.connection.requireSafeDeletion()
                let isApproved = try await confirmation.approve {
                    let tenant = confirmation.previews ? try await check(client) : nil
                    return LossPlan(deletingUser: name, callerTenant: tenant)
                }
                if isApproved { try await client.deleteUser(name) }
                output.show(
                    ["user": .text(name), "deleted": .flag(!confirmation.dryRun)],
                    message: "\(confirmation.dryRun ? "would delete" : "deleted") user \(name)"
                )
            }
        }

        /// Fails as the deletion would, and returns the caller's tenant.
        private func check(_ client: EtcdClient) async throws -> TenantSummary? {
            let request = DescribeTenantRequest(dryRunDeletion: DeleteUserRequest(name: name))
            let response: TenantResponse = try await client.call(.describeTenant, request)
            return response.tenant
        }
    }
}

extension Users {
    /// One row of `user list`.
    private struct Row {
        static let header = ["USER", "MECHANISMS", "ITERATIONS"]

        let name: String
        let mechanisms: [String]
        let iterations: UInt32

        init(_ user: UserSummary) {
            name = user.name
            mechanisms = user.credentials.compactMap {
                SCRAMMechanism(rawValue: UInt8(truncatingIfNeeded: $0.mechanism))?.name
            }
            iterations = user.credentials.map(\.iterations).min() ?? 0
        }

        var cells: [String] { [name, mechanisms.joined(separator: ","), "\(iterations)"] }

        var value: OutputValue {
            [
                "user": .text(name), "mechanisms": .list(mechanisms.map { .text($0) }),
                "iterations": .number(Int64(iterations)),
            ]
        }
    }

    /// Derives SCRAM credentials from a password and stores them.
    struct Credentials: ParsableArguments {
        @OptionGroup var fields: ResourceOptions<UserResource>

        @Option(help: "The SCRAM iteration count, from 4096 to 16384.")
        var iterations = SCRAMCredential.iterationsByDefault

        /// The credentials are derived here, so the password never leaves this machine.
        func set(_ name: String, isNew: Bool, with etcd: EtcdOptions) async throws {
            let password = ByteSlice(
                try given(for: name) ?? Self.checked(Password.readNew(for: name))
            )
            try await etcd.withClient(.cluster) { client, _ in
                try await client.setUser(
                    name,
                    password: password,
                    iterations: iterations,
                    isNew: isNew
                )
            }
        }

        /// Checks the options, and returns the password if they supply one.
        func given(for name: String) throws -> String? {
            let allowed = SCRAMCredential.iterationsAllowed
            guard allowed.contains(iterations) else {
                throw CLIError(
                    failure: "invalid --iterations \(iterations)",
                    cause: "Kafka clients accept \(allowed.lowerBound) to \(allowed.upperBound)",
                    fix: "--iterations \(SCRAMCredential.iterationsByDefault)"
                )
            }
            return try fields.resource(["name": .string(name)]).password.map(Self.checked)
        }

        /// The cluster gets only the credentials, so it cannot check the password.
        private static func checked(_ password: String) throws -> String {
            do {
                try UserResource.validate(password: password)
            } catch {
                throw ValidationError(error.message)
            }
            return password
        }
    }
}
