internal import MartletController
internal import MartletEtcdWire
internal import MartletKeyspace

// Errors of a cluster that requires authentication, and of quotas.
extension ErrorMapping {
    static let notLoggedIn = status(of: AccessRefusal.notLoggedIn)
    static let invalidToken = status(of: AccessRefusal.loginEnded)
    static let permissionDenied = status(of: AccessRefusal.permissionDenied)

    static let tenantSuspended = GRPCStatus(
        .permissionDenied,
        "martlet: the tenant is suspended; ask a cluster admin to resume it"
    )

    /// The session and the executing half disagree on the requirement; clients retry on `Unavailable`.
    static let securityChanged = GRPCStatus(
        reason: .unavailable,
        "martlet: the cluster's authentication requirement has just changed; retry the request"
    )

    /// Unlike `noLeader`, it does not promise that the call had no effect.
    static let catchingUp = GRPCStatus(
        .unavailable,
        "martlet: the node is catching up with the cluster; retry the request "
            + "(a write may have been applied)"
    )

    /// The request had no effect.
    static let notCaughtUp = GRPCStatus(
        reason: .unavailable,
        "martlet: the node has not caught up with the cluster; retry, or use another node"
    )

    static let issuerUnavailable = GRPCStatus(
        reason: .unavailable,
        "martlet: cannot get the keys of the token's issuer; retry the request"
    )

    /// The error for a caller whose credential does not identify anyone.
    static func rejection(of caller: Caller) -> GRPCStatus {
        switch caller.credential {
        case .unchecked: notLoggedIn
        case .login: authenticationFailed
        case .certificate: permissionDenied
        case .keyspaceToken, .password, .bearer: invalidToken
        }
    }
}

extension GRPCStatus {
    /// Whether the call failed authentication or authorization.
    var isDenial: Bool {
        code == .permissionDenied || code == .unauthenticated
            || code == .invalidArgument && [.loginRequired, .authenticationFailed].contains(reason)
    }
}
