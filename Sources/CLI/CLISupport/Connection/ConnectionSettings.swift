package import MartletClientCore
package import MartletHost
import NIOSSL

/// Where and how a command connects, after flags and context are combined.
///
/// No file has been read yet.
package struct ConnectionSettings {
    /// Where the endpoints came from.
    package enum Origin: Equatable {
        case builtIn
        case flag
        case environment
        case context(String)
    }

    package enum PasswordSource: Equatable {
        case file(String)
        case text(String)
        case prompt
    }

    package let service: Service
    package let timeoutSeconds: Int

    /// Comma-separated, as the user wrote them.
    package var endpoints: String
    package var origin = Origin.builtIn

    /// Whether the endpoints may be those of another protocol.
    package var takesAnyPort = false
    package var tls = ClientTLS()
    package var user: String?
    package var password = PasswordSource.prompt
    package var tokenFile: String?
    package var mechanism: SASLMechanismName?

    /// The context's keyspace.
    package var keyspace: String?

    /// Explains which of the context's fields were ignored.
    package var note: String?

    /// The options for suggested commands that ``Hints`` cannot take from the command line, as for a mirror.
    package var flags = ""

    package init(service: Service, timeoutSeconds: Int) {
        self.service = service
        self.timeoutSeconds = timeoutSeconds
        endpoints = service.localEndpoint
        takesAnyPort = service == .redis
    }

    private var passwordFile: String? {
        if case .file(let path) = password { path } else { nil }
    }

    /// The options that make the same connection, with names that start with `prefix`.
    package func options(prefix: String) -> String {
        let values: [(Context.Field, String?)] = [
            (.endpoints, endpoints), (.cacert, tls.cacert), (.cert, tls.cert), (.key, tls.key),
            (.user, user), (.passwordFile, passwordFile), (.tokenFile, tokenFile),
        ]
        return values.map { Hints.option(prefix + $0.0.rawValue, $0.1) }.joined()
    }

    /// How to apply `options`: to the context if the endpoints came from one, or else to the command.
    func advice(adding options: String) -> String {
        guard case .context(let name) = origin else { return "add \(options)" }
        return "martlet context set \(name) \(options)"
    }

    /// The option that sets the endpoints.
    var endpointsOption: String {
        if origin == .environment { return "MARTLET_ENDPOINTS" }
        guard case .context = origin, !takesAnyPort else { return "--endpoints" }
        return "--\(service.contextField.rawValue)"
    }

    package func addresses() throws(CLIError) -> [Endpoint] {
        try EndpointList.parse(
            endpoints,
            of: service,
            option: endpointsOption,
            hasTLS: tls.isEnabled
        )
    }

    /// Reads the TLS files and the password, which may prompt.
    package func access() throws(CLIError) -> ClientAccess {
        try access(tls.configuration(protocols: []))
    }

    func access(_ loaded: TLSConfiguration?) throws(CLIError) -> ClientAccess {
        ClientAccess(
            timeoutSeconds: Int64(timeoutSeconds),
            tls: try tls.context(loaded, protocols: service == .etcd ? ["h2"] : []),
            user: try credentials(),
            token: try token()
        )
    }

    package func token() throws(CLIError) -> ClientAccess.BearerToken? {
        guard let tokenFile, !tokenFile.isEmpty else { return nil }
        return ClientAccess.BearerToken(try TokenFile.read(tokenFile))
    }

    private func credentials() throws(CLIError) -> ClientAccess.User? {
        guard let user, !user.isEmpty else { return nil }
        try Password.checkAbsent(from: user, hasFile: passwordFile != nil)
        let text: String? =
            switch password {
            case .file(let path): try Password.read(from: path)
            case .text(let text): text
            case .prompt: try Password.prompt(for: user)
            }
        guard let text else {
            throw CLIError(
                failure: "no password for user \(user)",
                cause:
                    "neither --password-file nor MARTLET_PASSWORD is set, and there is no terminal",
                fix: advice(adding: "--password-file FILE") + ", or set MARTLET_PASSWORD"
            )
        }
        // Decoding the environment has replaced invalid bytes with U+FFFD.
        guard !text.unicodeScalars.contains("\u{fffd}") else {
            throw CLIError(
                failure: "the password is not valid UTF-8",
                cause: "its environment variable has another encoding",
                fix: "convert it with iconv"
            )
        }
        return ClientAccess.User(name: user, password: text, mechanism: mechanism?.value)
    }
}
