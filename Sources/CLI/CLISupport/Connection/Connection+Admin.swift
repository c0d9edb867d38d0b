import ArgumentParser
package import MartletAdminClient
import MartletClientCore
import MartletHost

// The messages and exit codes for errors of the admin API.
extension Connection {
    package func explain(_ error: AdminError) async -> any Error {
        if let searchFailure { return searchFailure }
        switch error {
        case .unreachable(let failures):
            return await ConnectionDiagnosis(connection: self).explain(failures)
        case .connectionLost: return connectionLost
        case .cancelled: return CancellationError()
        case .rejected(let code, let message): return explain(code, message)
        case .notAdminAPI(let endpoint, let status):
            return CommandFailure(
                .unavailable,
                failure: "\(endpoint) does not serve the admin API",
                cause:
                    "it is not Martlet's HTTP port, or its node has --admin-api off or an older version "
                    + "(status \(status))",
                fix:
                    "set \(settings.endpointsOption) to a node's HTTP address, by default port 8080"
            )
        case .credentialsNeedTLS(let endpoint):
            return CommandFailure(
                .denied,
                failure: "\(endpoint) takes no credentials without TLS",
                cause: "anyone on the network could read them",
                fix: "give the node a --listener with protocol=http,tls=on, and add --cacert FILE"
            )
        case .loginRequired(let endpoint):
            guard settings.tls.cert != nil else { return loginRequired }
            return CommandFailure(
                .denied,
                failure: "\(endpoint) did not accept the client certificate as a login",
                cause:
                    "its listener does not ask for certificates, or the certificate's tenant is gone or suspended",
                fix: "use a listener with client-ca-file, or "
                    + settings.advice(adding: "--user NAME")
            )
        }
    }

    private func explain(_ code: AdminError.Code, _ message: String) -> CommandFailure {
        func refused(fix: String) -> CommandFailure {
            CommandFailure(
                .denied,
                failure: message,
                cause: "the node denied the request",
                fix: fix
            )
        }
        return switch code {
        case .unauthenticated: loginFailed
        case .throttled: throttled(message)
        case .forbidden: denied(message, cause: "the node denied the request")
        case .unknownHost: refused(fix: "set \(settings.endpointsOption) to the node's IP address")
        case .notSecured:
            refused(fix: "set up TLS and an admin as docs/operations/secure.md describes")
        case .tenantSuspended: refused(fix: "ask a cluster admin to resume the tenant")
        case .clusterAdminRequired: refused(fix: "log in as an admin of the tenant 'default'")
        case .timeout, .outcomeUnknown: outcomeUnknown(message)
        case .unavailable: unavailable(message)
        case .invalidRequest, .notFound, .tooLarge, .conflict, .other:
            CommandFailure(
                failure: message,
                cause: "the cluster rejected the request",
                fix: "correct the input, and try again"
            )
        }
    }
}
