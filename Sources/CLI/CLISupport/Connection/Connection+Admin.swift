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
        let (exit, cause, fix): (ExitCode, String, String)
        switch code {
        case .unauthenticated: return loginFailed
        case .throttled: return throttled(message)
        case .forbidden, .unknownHost:
            (exit, cause) = (.denied, "the node denied the request")
            guard let advice = advice(onDenial: code, message) else {
                return denied(message, cause: cause)
            }
            fix = advice
        case .timeout, .outcomeUnknown: return outcomeUnknown(message)
        case .unavailable:
            (exit, cause) = (.unavailable, "a node or its quorum did not answer")
            fix = "try again, or check the cluster: \(statusCommand)"
        case .invalidRequest, .notFound, .tooLarge, .conflict, .other:
            (exit, cause, fix) = (
                .failure, "the cluster rejected the request", "correct the input, and try again"
            )
        }
        return CommandFailure(exit, failure: message, cause: cause, fix: fix)
    }

    /// The API has one code for missing rights and for denials that no ACL can lift; nil for the former.
    private func advice(onDenial code: AdminError.Code, _ message: String) -> String? {
        if code == .unknownHost {
            return "set \(settings.endpointsOption) to the node's IP address"
        }
        if message.contains("cluster secure") {
            return "set up TLS and an admin as docs/operations/secure.md describes"
        }
        if message.hasSuffix("is suspended") { return "ask a cluster admin to resume the tenant" }
        return nil
    }
}
