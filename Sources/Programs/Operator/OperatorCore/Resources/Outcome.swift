/// The reason and message of a condition; it is thrown when a resource cannot be reconciled.
public struct Outcome: Error, Sendable, Equatable {
    public let reason: Reason
    public let message: String

    public init(_ reason: Reason, _ message: String) {
        self.reason = reason
        self.message = message
    }
}

/// The reasons of conditions, which docs/operations/operator.md explains.
public enum Reason: String, Sendable, CaseIterable {
    case reconciled, invalidSpec, rejected, needsApproval, nameConflict, secretUnusable, retrying
    case clusterNotFound, clusterUnavailable, namespaceNotAllowed, tenantAmbiguous, tenantNotReady
    case running, completed, failed
    case healthy, starting, degraded, paused, rebalancing, scalingUp, scalingDown, replacingVolume
    case expandingVolume, upgrading, upgradeBlocked, finalizing, rollingBack, rolledBack
    case imageOutdated

    // Only events have these.
    case actionTaken, retained

    /// In Kubernetes's form, such as `InvalidSpec`.
    public var text: String { rawValue.prefix(1).uppercased() + rawValue.dropFirst() }

    /// Whether someone may have to act, which makes its event a warning.
    public var isWarning: Bool {
        switch self {
        case .reconciled, .running, .completed, .healthy, .starting, .paused, .rebalancing,
            .scalingUp, .scalingDown, .expandingVolume, .upgrading, .finalizing, .actionTaken:
            false
        default: true
        }
    }
}
