import ArgumentParser
package import MartletClientCore
package import MartletHost
import NIOSSL

/// Connection settings with their files loaded, and the errors that all protocols share.
package struct Connection: Sendable {
    package let settings: ConnectionSettings
    package let access: ClientAccess

    /// The addresses as the user gave them, which may be those of any protocol.
    let given: [Endpoint]
    let ports = Ports()

    /// Without ALPN; nil for plaintext.
    let tls: TLSConfiguration?

    package init(_ settings: ConnectionSettings) throws(CLIError) {
        if let note = settings.note { Output.note(note) }
        try self.init(settings, access: nil)
    }

    /// `access` has a login that has been loaded already.
    package init(_ settings: ConnectionSettings, access: ClientAccess?) throws(CLIError) {
        self.settings = settings
        given = try settings.addresses()
        tls = try settings.tls.configuration(protocols: [])
        if let access { self.access = access } else { self.access = try settings.access(tls) }
    }

    /// The command that shows the cluster's state.
    package var statusCommand: String { "martlet cluster status" + settings.flags }

    package var timedOut: CommandFailure {
        CommandFailure(
            .timedOut,
            failure: "no response within \(settings.timeoutSeconds) s",
            cause: "the cluster may have no leader or be overloaded; a write may still be applied",
            fix: "raise --timeout, or check the cluster: \(statusCommand)"
        )
    }

    var connectionLost: CommandFailure {
        CommandFailure(
            .timedOut,
            failure: "the connection was closed before the response arrived",
            cause: "the node stopped, or the network failed; a write may still be applied",
            fix: "try again, or check the cluster: \(statusCommand)"
        )
    }

    /// The node has responded that the cluster cannot serve the request now; every protocol reports it so.
    func unavailable(_ message: String, fix: String? = nil) -> CommandFailure {
        CommandFailure(
            .unavailable,
            failure: message,
            cause: "a node, its data or its quorum is unavailable",
            fix: fix ?? "try again, or check the cluster: \(statusCommand)"
        )
    }

    /// The node has responded, but cannot tell whether the request took effect.
    func outcomeUnknown(_ message: String) -> CommandFailure {
        CommandFailure(
            .timedOut,
            failure: message,
            cause: "a node or its quorum did not answer; a write may still be applied",
            fix: "see whether it was before you try again, and check the cluster: \(statusCommand)"
        )
    }

    var loginRequired: CommandFailure {
        CommandFailure(
            .denied,
            failure: "the \(settings.service.rawValue) port requires a login",
            cause: "authentication is enabled, and no user was given",
            fix: settings.advice(adding: "--user NAME --password-file FILE")
        )
    }

    var loginFailed: CommandFailure {
        if access.token != nil {
            return CommandFailure(
                .denied,
                failure: "the token in \(settings.tokenFile ?? "--token-file") was rejected",
                cause: "it has expired, is not for this cluster, or its tenant is suspended",
                fix: "get a new token, and compare its issuer and audience with the nodes' settings"
            )
        }
        let password = access.user?.password ?? ""
        let hasSpace = [password.first, password.last].contains { $0?.isWhitespace == true }
        let source =
            switch settings.password {
            case .file(let path): "the first line of \(path)"
            case .text: "MARTLET_PASSWORD"
            case .prompt: "the password"
            }
        let isInTenant = settings.user?.contains("/") == true
        return CommandFailure(
            .denied,
            failure: "authentication failed for user \(Redaction.user(settings.user ?? ""))",
            cause: "the user name or password is wrong"
                + (isInTenant ? ", or the tenant is suspended" : "")
                + (hasSpace ? "; the password starts or ends with whitespace" : ""),
            fix: "check \(source); a tenant's user logs in as TENANT/USER; an admin can reset it"
        )
    }

    package func throttled(_ message: String) -> CommandFailure {
        CommandFailure(
            failure: message,
            cause: "the tenant or the user has exceeded a quota, or the node is overloaded",
            fix: "try again later, or ask an admin to check the limits: martlet quota list"
        )
    }

    package func unreachable(_ reason: String) -> CommandFailure {
        let check = "check that the nodes are running, and check \(settings.endpointsOption)"
        let fix =
            switch settings.origin {
            case .builtIn:
                "start a node (martlet start --dev), or name yours with --endpoints or a context"
            case .context where !settings.endpoints.contains(","):
                "\(check); to fail over, list all nodes: "
                    + settings.advice(adding: "\(settings.endpointsOption) HOST:PORT,HOST:PORT")
            case .context, .flag, .environment: check
            }
        return CommandFailure(
            .unavailable,
            failure: "cannot connect to \(settings.endpoints)",
            cause: reason,
            fix: fix
        )
    }

    package func invalidResponse(_ reason: String) -> CommandFailure {
        CommandFailure(
            failure: "invalid response: \(reason)",
            cause:
                "the server at \(settings.endpoints) violated the \(settings.service.rawValue) protocol",
            fix: "check \(settings.endpointsOption) and the server's log"
        )
    }
}
