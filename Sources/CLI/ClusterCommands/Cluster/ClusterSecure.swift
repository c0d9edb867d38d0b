import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletFormats
import MartletHost
import MartletModel
import MartletMonitoring
import MartletResources

struct ClusterSecure: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "secure",
        abstract: "Require authentication on every node, listener and keyspace.",
        discussion: """
            Afterwards, anonymous clients are rejected, and a user needs an ACL unless it is an \
            admin. You must connect as one of the admins, so that you cannot lock yourself out:
              martlet user create admin
              martlet cluster secure --admin admin --user admin
            """
    )

    @Option(
        help: ArgumentHelp(
            "A user that administers the cluster. Repeatable; added to the current admins.",
            valueName: "user"
        )
    )
    var admin: [String] = []

    @Flag(help: "Show the setting and what is open, and change nothing.")
    var status = false

    @Flag(help: "Stop requiring authentication. All tenants must be deleted first.")
    var disable = false

    @OptionGroup var confirmation: Confirmation
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var etcd: AdminOptions

    func validate() throws {
        guard [!admin.isEmpty, status, disable].count(where: { $0 }) == 1 else {
            throw ValidationError("Give exactly one of --admin, --status and --disable.")
        }
    }

    func run() async throws {
        let admins = try NameList.users(admin, option: "--admin")
        try await etcd.withClient { client, target in
            guard !status else { return try await showStatus(client, target) }
            func apply(isDryRun: Bool) async throws -> DescribeSecurityResponse {
                try await client.setAuthenticationRequired(
                    !disable,
                    admins: admins,
                    login: disable ? nil : target.connection.access.user,
                    isDryRun: isDryRun
                )
            }
            var state = try await apply(isDryRun: true)
            if try confirmation.approve(plan(state)) { state = try await apply(isDryRun: false) }
            let verb = confirmation.dryRun ? "would be" : "is"
            output.show(
                state.value.appending([
                    OutputValue.Field(name: "dry_run", value: .flag(confirmation.dryRun))
                ]),
                message: disable
                    ? "authentication \(verb) optional"
                    : "authentication \(verb) required; admins: \(NameList.text(state.admins))"
            )
            if !disable, output.format == .table { await showConsole(of: target.connection) }
        }
    }

    /// The admin API takes logins from other machines only with TLS, which `--http` does not have.
    private func showConsole(of connection: Connection) async {
        guard let node = await connection.directory() else { return }
        let secure = node.listeners.filter { $0.service == "http" && $0.tls }
        guard let listener = secure.first(where: { !$0.requiresCertificate }) ?? secure.first,
            var address = listener.advertised.first.flatMap({ Address($0) })
        else {
            return Output.note(
                "to use backups, apply and the console from other machines, start each node with a "
                    + "certificate and --listener protocol=http,address=0.0.0.0:8443,tls=on"
            )
        }
        if address.isWildcard { address.host = connection.addresses[0].host }
        let condition =
            listener.requiresCertificate ? " for browsers with a client certificate" : ""
        Output.note("the console is at https://\(address)/\(condition)")
    }

    private func plan(_ state: DescribeSecurityResponse) -> LossPlan {
        guard !disable else {
            return LossPlan(
                "stop requiring authentication",
                effects: ["whatever no ACL covers is then allowed"]
            )
        }
        var plan = LossPlan(
            "require authentication",
            effects: ["all anonymous clients are then rejected"]
        )
        guard !state.usersWithoutAcls.isEmpty else { return plan }
        plan.effects.append(
            "these users have no ACLs, so all their requests are denied once authentication is "
                + "required: \(LossPlan.excerpt(of: state.usersWithoutAcls)); see 'martlet acl --help'"
        )
        return plan
    }

    private func showStatus(_ client: EtcdClient, _ target: EtcdTarget) async throws {
        let state = try await client.securityStatus()
        let open = state.requiresAuthentication ? [] : try await openKeyspaces(client, target)
        let plaintext = await plaintextFindings(client)
        let fields = [
            OutputValue.Field(name: "open_keyspaces", value: .texts(open)),
            OutputValue.Field(name: "plaintext", value: .texts(plaintext)),
        ]
        state.value.appending(fields).show(as: output.format) {
            var rows = [
                ["authentication:", state.requiresAuthentication ? "required" : "optional"],
                ["admins:", state.adminsText],
                ["users without ACLs:", NameList.text(state.usersWithoutAcls)],
            ]
            if !state.requiresAuthentication {
                rows.append(["open keyspaces:", NameList.text(open)])
                rows.append(["open Kafka listeners:", "those without --kafka-auth"])
            }
            rows += plaintext.enumerated().map { [$0 == 0 ? "plain text:" : "", $1] }
            Table.show(rows)
        }
    }

    /// Returns a line for each member that allows plain text on its TLS ports, or has not said.
    private func plaintextFindings(_ client: EtcdClient) async -> [String] {
        do throws(ClientError) {
            return try await client.reports([.conditions]).flatMap { member -> [String] in
                guard let conditions = member.report?.conditions else {
                    return ["\(member.name) has not reported"]
                }
                return conditions.filter { $0.check == Check.openAccess.rawValue }
                    .map { "\(member.name) \($0.finding)" }
            }
        } catch {
            return ["unknown: \(error)"]
        }
    }

    /// Returns the keyspaces that serve a client without a login.
    private func openKeyspaces(_ client: EtcdClient, _ target: EtcdTarget) async throws -> [String]
    {
        let list: ListKeyspacesResponse = try await client.call(
            .listKeyspaces,
            ListKeyspacesRequest()
        )
        var access = target.connection.access
        access.user = nil
        access.token = nil
        var open: [String] = []
        for keyspace in list.keyspaces.map(\.name) {
            do {
                let status: AuthStatusResponse = try await EtcdClient.withConnection(
                    to: target.connection.addresses,
                    keyspace: keyspace,
                    access
                ) { try await $0.call(.authStatus, AuthStatusRequest()) }
                if !status.enabled { open.append(keyspace) }
            } catch let error as ClientError where error.isDenial {
                continue
            }
        }
        return open
    }
}

extension DescribeSecurityResponse {
    fileprivate var adminsText: String {
        let named = admins.isEmpty ? [] : [NameList.text(admins)]
        if hasRootRole {
            return (named + ["the root role of the default keyspace"]).joined(separator: "; ")
        }
        return requiresAuthentication ? NameList.text(admins) : "every client of the etcd port"
    }

    fileprivate var value: OutputValue {
        [
            "authentication_required": .flag(requiresAuthentication), "admins": .texts(admins),
            "root_role": .flag(hasRootRole), "users_without_acls": .texts(usersWithoutAcls),
        ]
    }
}
