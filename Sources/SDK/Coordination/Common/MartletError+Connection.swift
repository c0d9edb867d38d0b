package import MartletClientCore

extension MartletError {
    /// The error for a request that was not sent because no endpoint accepted a connection.
    ///
    /// Only certificate errors at every endpoint are permanent.
    package init(connectionFailures failures: [ConnectionFailure], cause: (any Error)? = nil) {
        let isPermanent = !failures.isEmpty && failures.allSatisfy(\.reason.isCertificateError)
        self.init(
            isPermanent ? .unauthenticated : .unavailable,
            "cannot connect: " + failures.map(\.description).joined(separator: "; "),
            isRetryable: !isPermanent,
            cause: cause
        )
        wasSent = false
    }

    /// The error for a call on a client that has shut down.
    package static var clientClosed: MartletError {
        MartletError(.closed, "the client has shut down")
    }
}

extension ConnectionFailure.Reason {
    fileprivate var isCertificateError: Bool {
        switch self {
        case .untrustedCertificate, .hostnameMismatch, .clientCertificateRequired,
            .clientCertificateRejected:
            true
        case .network, .timedOut, .closed, .unexpectedResponse, .tls, .otherCluster: false
        }
    }
}
