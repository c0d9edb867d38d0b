import ArgumentParser
import MartletAdminClient
import MartletCLISupport
import MartletHost
import MartletNode
import MartletNodeSettings
import MartletPKI

struct Init: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "init",
        abstract: "Make this machine the first node of a new, secured cluster.",
        discussion: """
            It creates the CAs and the user admin, writes the settings, starts the service, saves the \
            admin's context, and prints the command for two more machines:
              n1$ sudo martlet init
              n2$ sudo martlet join n1.example.org --token TOKEN
            If it is interrupted, run it again. It never overwrites data or your own settings.
            """
    )

    private static let authorityDays = 3_650

    /// With these, the cluster survives the loss of a node.
    private static let joinerCount = 2

    @OptionGroup var options: SetupOptions

    @Option(
        name: .customLong("admin-password-file"),
        help: ArgumentHelp("The admin's password. (default: a random one)", valueName: "file"),
        completion: .file()
    )
    var passwordFile: String?

    @Option(
        name: .customLong("ca-dir"),
        help: ArgumentHelp(
            "Copy your own CAs from here: peer-ca.pem, peer-ca.key, client-ca.pem and client-ca.key.",
            valueName: "directory"
        ),
        completion: .directory
    )
    var authorities: String?

    func run() async throws {
        let setup = try await NodeSetup(options, joining: nil)
        let given = try passwordFile.map(Password.read)
        if !setup.hasData {
            if !options.skipsService { try Self.checkHasNotRun() }
            try writeAuthorities(to: setup.directory)
            try writePassword(given, to: setup.directory)
        }
        let password = try Password.read(from: setup.directory.adminPassword)
        try await setup.writeSettings()
        let context = try setup.saveContext(password: password)
        let token = options.skipsService ? nil : try await start(setup, password: password)
        try setup.directory.finish()
        report(setup, context: context, token: token)
    }

    /// The service would refuse to start; see `NodeConfiguration.checkFirstStart`.
    private static func checkHasNotRun() throws {
        guard try TextFile.isReachable(SystemService.markerFile) else { return }
        throw CommandFailure(
            failure: "this machine has been a node, but its data is missing",
            cause: "\(SystemService.markerFile) exists, so the data's volume may not be mounted",
            fix:
                "mount it; to found a new cluster on purpose, stop all old nodes and delete that file"
        )
    }

    private func writeAuthorities(to directory: SetupDirectory) throws {
        let given = try authorities.map(SetupDirectory.authorities(in:))
        if let given, given[0].key == given[1].key {
            throw CLIError(
                failure: "--ca-dir has the same CA for peers and clients",
                cause: "a client's key could then act as a node",
                fix: "use two CAs, which may be intermediates of one root"
            )
        }
        guard let stored = try directory.storedAuthorities() else {
            let all =
                try given
                ?? AuthorityRole.allCases.map { role -> SetupDirectory.Authority in
                    let created = try CertificateAuthority.create(
                        name: role.title,
                        days: Self.authorityDays
                    )
                    return (role, created.certificate, created.key)
                }
            return try directory.write(all)
        }
        guard given?.map(\.bundle) ?? stored.map(\.bundle) == stored.map(\.bundle) else {
            throw CommandFailure(
                failure: "\(directory.authorities) has other CAs than --ca-dir",
                cause: "their keys may be in use, so nothing was changed",
                fix: "move that directory away, or remove --ca-dir"
            )
        }
        Output.note("keeping the CAs in \(directory.authorities)")
    }

    private func writePassword(_ given: String?, to directory: SetupDirectory) throws {
        guard try given != nil || !TextFile.isReachable(directory.adminPassword) else { return }
        let password = given ?? JoinToken.random(byteCount: 16)
        try directory.write(password + "\n", to: directory.adminPassword)
    }

    private func start(_ setup: NodeSetup, password: String) async throws -> JoinTokenSummary {
        try await setup.startService()
        var configuration = AdminClient.Configuration(
            endpoints: [try setup.adminEndpoint()],
            tls: try setup.tls(),
            credentials: .password(user: InitialAdmin.user, password: password)
        )
        configuration.retryPeriod = .seconds(30)
        do {
            return try await AdminClient.with(configuration) {
                try await $0.createJoinToken(
                    lifetimeMilliseconds: JoinTokens.defaultLifetimeMilliseconds,
                    uses: Self.joinerCount
                )
            }
        } catch let error as AdminError {
            throw CommandFailure(
                failure: "the cluster runs, but no join token was created",
                cause: error.description,
                fix: "martlet cluster token create --uses \(Self.joinerCount)"
            )
        }
    }

    private func report(_ setup: NodeSetup, context: String, token: JoinTokenSummary?) {
        let console = setup.adminListener?.url
        let own: [(String, OutputValue)] = [
            ("context", .text(context)), ("console", .optional(console)),
            ("admin_password_file", .text(setup.directory.adminPassword)),
            ("token", .optional(token?.token)), ("join_command", .optional(token?.command)),
        ]
        let value = OutputValue.fields(setup.fields + own.map(OutputValue.Field.init))
        value.show(as: options.output.format) {
            Output.message(
                token == nil
                    ? "wrote the files of node \(setup.node.name)"
                    : "node \(setup.node.name) runs a new cluster, with TLS and required logins"
            )
            Table.show([
                ["settings:", setup.directory.settingsPath], ["CAs:", setup.directory.authorities],
                ["context:", "\(context), now the current one"], ["console:", console ?? "none"],
                [
                    "login:",
                    "\(InitialAdmin.user), with the password in \(setup.directory.adminPassword)",
                ],
            ])
            guard let token else {
                Output.message("start the node:  \(setup.startCommand)")
                return Output.message("then add others: martlet cluster token create --uses 2")
            }
            Output.message(
                "run this on two more machines before \(token.expiry), and keep it secret:"
            )
            Output.message("  \(token.command)")
        }
    }
}
