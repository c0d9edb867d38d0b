import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

/// `user create --prefix`: a user, its ACLs, and the settings of its clients.
///
/// The user is created last, so that a generated password is printed as soon as it is stored.
struct ApplicationLogin {
    private let name: (tenant: String?, local: String)
    private let prefixes: [String]
    private let suppliedPassword: String?
    private let iterations: Int

    init(_ name: String, prefixes: [String], _ credentials: Users.Credentials) throws {
        self.name = (TenantName.split(name)?.tenant, TenantName.localName(of: name))
        self.prefixes = prefixes
        suppliedPassword = try credentials.given(for: name)
        iterations = credentials.iterations
        guard !prefixes.contains(where: { $0.isEmpty || $0.contains("*") }) else {
            throw ValidationError("Invalid --prefix: expected the start of a name, without '*'.")
        }
        guard !prefixes.contains(where: { $0 == "_" || $0.utf8.starts(with: "__".utf8) }) else {
            throw ValidationError(
                "Invalid --prefix: it covers the cluster's own names, which start with '__'."
            )
        }
        guard self.name.local != "*" else { throw ValidationError("In ACLs, '*' is every user.") }
        do throws(ManifestError) {
            try UserResource(name: self.name.local, password: suppliedPassword).validate()
        } catch {
            throw ValidationError(error.message)
        }
    }

    func create(with etcd: EtcdOptions, _ output: OutputOptions) async throws {
        guard etcd.keyspace ?? KeyspaceName.ofDefault == KeyspaceName.ofDefault else {
            throw ValidationError(
                "--prefix applies to the keyspace 'default': leave out --keyspace."
            )
        }
        try await etcd.withClient(.cluster) { client, target in
            let own = try await client.describeTenant(nil)
            let tenant = name.tenant == nil ? own : try await client.describeTenant(name.tenant)
            let login =
                tenant.name == TenantName.ofDefault ? name.local : "\(tenant.name)/\(name.local)"
            let listed = ExactName(tenant.name == own.name ? name.local : login)
            let isNew = try await !client.users().contains { ExactName($0.name) == listed }
            // Only the default tenant may ask, and others exist only in a secured cluster.
            let isSecured =
                own.name == TenantName.ofDefault
                ? try await client.securityStatus().requiresAuthentication : true
            if !isNew, isSecured { try await checkPassword(of: login, client) }
            let password = suppliedPassword ?? (isNew ? UserResource.generatePassword() : nil)
            let ports = try await ClientPorts(client, target.connection)
            let rules = prefixes.flatMap { ACLRule.application(name.local, prefix: $0) }
            _ = try await client.addACLs(rules.map(\.message), tenant: tenant.name)
            if isNew, let password {
                try await client.setUser(
                    listed.text,
                    password: ByteSlice(password),
                    iterations: iterations,
                    isNew: true
                )
            }
            let settings = ClientSettings(ports, user: login, password: password ?? "PASSWORD")
            let result: OutputValue = [
                "user": .text(login), "created": .flag(isNew), "password": .optional(password),
                "prefixes": .texts(prefixes),
            ]
            result.appending(settings.fields).show(as: output.format) {
                let subject = isNew ? "created user \(login), which" : "the existing user \(login)"
                Output.message(
                    "# \(subject) may use the names that start with \(prefixes.joined(separator: " or "))"
                )
                print(settings.text)
            }
            if !isNew, password == nil || !isSecured {
                Output.note(
                    "the user keeps its password; to replace it: martlet user password \(login)"
                )
            }
            warnOfLimits(in: tenant, isSecured: isSecured)
        }
    }

    /// Settings with another password would not work.
    private func checkPassword(of login: String, _ client: EtcdClient) async throws {
        guard let suppliedPassword else { return }
        do throws(ClientError) {
            _ = try await client.token(
                of: ClientAccess.User(name: login, password: suppliedPassword)
            )
        } catch {
            guard error.reason == .authenticationFailed else { throw error }
            throw CommandFailure(
                failure: "user \(login) exists with another password",
                cause: "'create' never replaces a password, so nothing was changed",
                fix: "leave out --new-password-file, or first run: martlet user password \(login)"
            )
        }
    }

    private func warnOfLimits(in tenant: TenantSummary, isSecured: Bool) {
        if !prefixes.contains(where: { TopicResource.isValid(name: $0 + "a") }) {
            Output.note(
                "no topic can have such a name; add a --prefix of letters, digits, '.', '_' and '-'"
            )
        }
        if !isSecured {
            Output.warn(
                "the cluster does not require logins, so the user is not confined to its prefix"
            )
        } else if tenant.admins.contains(name.local) {
            Output.warn(
                "the user is an admin of tenant \(tenant.name), so it is not confined to its prefix"
            )
        }
    }
}
