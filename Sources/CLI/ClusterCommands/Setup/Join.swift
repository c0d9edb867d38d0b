import ArgumentParser
import MartletAdminClient
import MartletCLISupport
import MartletHost
import MartletNode
import MartletNodeSettings
import MartletPKI

struct Join: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "join",
        abstract: "Make this machine a node of an existing cluster.",
        discussion: """
            'martlet init' and 'martlet cluster token create' print this command. It verifies the cluster \
            by the token, gets its CAs, adds the member, writes the settings and starts the service. \
            It saves a context for this node, with which commands ask for the admin's password. \
            If it is interrupted, run it again. It never overwrites data or your own settings.
            """
    )

    @Argument(help: "A node of the cluster: HOST, or HOST:PORT if its admin API is not on 8443.")
    var member: String

    @Option(help: "The join token. Other users of this machine can see it while the command runs.")
    var token: String?

    @Option(
        name: .customLong("token-file"),
        help: ArgumentHelp("A file with the join token.", valueName: "file"),
        completion: .file()
    )
    var tokenFile: String?

    @OptionGroup var options: SetupOptions

    func validate() throws {
        guard (token == nil) != (tokenFile == nil) else {
            throw ValidationError("Give either --token or --token-file.")
        }
    }

    func run() async throws {
        let (address, token) = try (memberAddress(), joinToken())
        var setup = try await NodeSetup(options, joining: address)
        if !setup.hasData {
            let stored = try setup.directory.storedAuthorities()
            let exchange = try await JoinExchange(with: address, token: token)
            if let stored, !stored.contains(where: { token.pins($0.bundle) }) {
                throw CommandFailure(
                    failure: "\(setup.directory.authorities) has other CAs than the cluster",
                    cause: "their keys may be in use, so nothing was changed",
                    fix: "move that directory away, and run this command again"
                )
            }
            let grant = try await exchange.redeem(for: setup.node, claim: setup.directory.claim())
            if stored == nil {
                try setup.directory.write([
                    (.peer, grant.peerCa, grant.peerKey),
                    (.client, grant.clientCa, grant.clientKey),
                ])
            }
            setup.newSettings?["join"] = grant.peers
        }
        try await setup.writeSettings()
        do {
            _ = try setup.saveContext(password: nil)
        } catch let error as CLIError {
            Output.warn("no context was saved: \(error)")
        } catch let failure as CommandFailure {
            Output.warn("no context was saved: \(failure.error)")
        }
        if !options.skipsService { try await setup.startService() }
        try setup.directory.finish()
        options.output.show(
            .fields(setup.fields),
            message: options.skipsService
                ? "added node \(setup.node.name); start it: \(setup.startCommand)"
                : "node \(setup.node.name) has joined; the cluster is copying its replicas to it"
        )
    }

    private func memberAddress() throws(CLIError) -> Address {
        let text = Address.authority(member[...])
        let bare = text.filter { $0 != "[" && $0 != "]" }
        guard CertificateAuthority.isValidHost(bare) else {
            return try Address.parse(text, option: "the node to join")
        }
        return Address(host: bare, port: SettingsFile.adminPort)
    }

    private func joinToken() throws(CLIError) -> JoinToken {
        let text = try tokenFile.map(TextFile.readSecret) ?? token ?? ""
        if let token = JoinToken(text.filter { !$0.isWhitespace }) { return token }
        throw CLIError(
            failure: "the join token is malformed",
            cause:
                "expected three hexadecimal parts with 106 characters in all; it may have been cut off",
            fix: "copy it again, or run 'martlet cluster token create' as an admin"
        )
    }
}
