import ArgumentParser
import MartletClientCore
import MartletHost

/// Explains why no endpoint accepted a connection, probing an endpoint if the error alone is ambiguous.
struct ConnectionDiagnosis {
    let connection: Connection

    private static let probeSecondsMax = 2

    private var settings: ConnectionSettings { connection.settings }

    func explain(_ failures: [ConnectionFailure]) async -> CommandFailure {
        if let failure = connection.searchFailure { return failure }
        let summary = failures.map(\.description).joined(separator: "; ")
        // A node that responded says more about the settings than one that is down.
        guard let failure = failures.max(by: { $0.reason.rank < $1.reason.rank }) else {
            return connection.unreachable(summary)
        }
        switch failure.reason {
        case .network:
            return isAdvertised(failures) ? advertised(summary) : connection.unreachable(summary)
        case .untrustedCertificate, .hostnameMismatch, .clientCertificateRequired,
            .clientCertificateRejected:
            return certificate(failure)
        case .otherCluster(let other):
            return CommandFailure(
                failure: "the endpoints belong to two clusters",
                cause: "\(other) and \(failure.endpoint) have different cluster identities: an "
                    + "address is wrong, or a node was started on an empty data directory",
                fix: "run 'martlet cluster status' with each address alone, then correct "
                    + "\(settings.endpointsOption) or stop that node; see docs/operations/recovery.md#failed-node"
            )
        case .closed, .unexpectedResponse, .timedOut, .tls:
            return await probe(failure.endpoint) ?? unexplained(failure)
        }
    }

    private func isAdvertised(_ failures: [ConnectionFailure]) -> Bool {
        !failures.contains { connection.addresses.contains($0.endpoint) }
    }

    private func advertised(_ summary: String) -> CommandFailure {
        CommandFailure(
            .unavailable,
            failure: "cannot connect to an address that the cluster advertises",
            cause: summary,
            fix:
                "check that the node is running and that its advertised address is reachable from here"
        )
    }

    func certificate(_ failure: ConnectionFailure) -> CommandFailure {
        let endpoint = failure.endpoint
        let show = "openssl s_client -connect \(endpoint) </dev/null | openssl x509 -noout"
        switch failure.reason {
        case .untrustedCertificate:
            return CommandFailure(
                .unavailable,
                failure: "the certificate of \(endpoint) is not trusted",
                cause:
                    "it is not signed by a CA in \(settings.tls.cacert ?? "--cacert"), or it has expired",
                fix:
                    "check the port, and set --cacert to the CA that issued it: \(show) -issuer -dates"
            )
        case .hostnameMismatch:
            return CommandFailure(
                .unavailable,
                failure: "the certificate of \(endpoint) is not valid for '\(endpoint.host)'",
                cause: "the host name or IP address is not among its subject alternative names",
                fix: "connect by a name that it lists: \(show) -ext subjectAltName"
            )
        default:
            guard let cert = settings.tls.cert else {
                return CommandFailure(
                    .denied,
                    failure: "\(endpoint) requires a client certificate",
                    cause: "the node verifies client certificates, and none was given",
                    fix: settings.advice(adding: "--cert FILE --key FILE")
                )
            }
            return CommandFailure(
                .denied,
                failure: "\(endpoint) rejected the client certificate",
                cause: "\(cert) is not signed by a CA that the node trusts, or it has expired",
                fix: "check its issuer: openssl x509 -noout -issuer -dates -in \(cert)"
            )
        }
    }

    /// Detects a TLS mismatch or the wrong port.
    private func probe(_ endpoint: Endpoint) async -> CommandFailure? {
        guard settings.service.probed != nil else { return nil }
        let seconds = min(settings.timeoutSeconds, Self.probeSecondsMax)
        let probe = EndpointProbe(endpoint, timeoutSeconds: Int64(seconds))
        let inPlaintext = await probe.service(tls: nil)
        let usesTLS = inPlaintext == nil ? await probe.usesTLS() : false
        if usesTLS, !settings.tls.isEnabled {
            return CommandFailure(
                .unavailable,
                failure: "\(endpoint) requires TLS",
                cause: "without --cacert, commands connect in plaintext",
                fix: settings.advice(adding: "--cacert FILE")
                    + ", with the CA of the node's certificate; 'martlet init' and 'martlet join' "
                    + "put it in /etc/martlet/ca/client-ca.pem"
            )
        }
        let found = usesTLS ? await probe.service(tls: connection.access.tls) : inPlaintext
        guard let found else { return nil }
        guard found == settings.service.probed else {
            return wrongPort(endpoint, found)
        }
        guard settings.tls.isEnabled, !usesTLS else { return nil }
        return CommandFailure(
            .unavailable,
            failure: "\(endpoint) does not use TLS",
            cause: "--cacert enables TLS, but this port serves plaintext",
            fix: "remove --cacert, or connect to a TLS listener"
        )
    }

    private func wrongPort(_ endpoint: Endpoint, _ found: EndpointProbe.Service) -> CommandFailure {
        let actual =
            switch found {
            case .etcd: "an etcd port"
            case .kafka: "a Kafka port"
            case .http: "an HTTP port"
            }
        var option = "--endpoints"
        if case .context = settings.origin {
            option = settings.advice(adding: "--\(settings.service.contextField.rawValue)")
        }
        let wanted = settings.service.rawValue
        let example = Endpoint(host: endpoint.host, port: settings.service.defaultPort)
        return CommandFailure(
            .unavailable,
            failure: "\(endpoint) is \(actual)",
            cause: "this command connects to the \(wanted) port"
                + (settings.takesAnyPort
                    ? ", which older nodes and other servers do not name" : ""),
            fix:
                "use the node's \(wanted) address, by default \(option) \(example)"
        )
    }

    private func unexplained(_ failure: ConnectionFailure) -> CommandFailure {
        guard failure.reason != .timedOut else {
            return CommandFailure(
                .timedOut,
                failure: "no response within \(settings.timeoutSeconds) s",
                cause: failure.description,
                fix: "check that the node is not paused or overloaded, or raise --timeout"
            )
        }
        // TLS 1.2 has no specific alert for a missing certificate, and a reset can overtake any alert.
        let mayNeedCertificate = settings.tls.isEnabled && failure.reason != .unexpectedResponse
        return CommandFailure(
            .unavailable,
            failure: "cannot connect to \(settings.endpoints)",
            cause: failure.description,
            fix: "check that this is the node's \(settings.service.rawValue) port"
                + (mayNeedCertificate ? ", and whether it requires --cert and --key" : "")
                + (settings.service == .redis ? "; a port with TLS needs --cacert" : "")
        )
    }
}

extension ConnectionFailure.Reason {
    var concernsCertificate: Bool { rank == Self.untrustedCertificate.rank }

    /// How much the failure reveals about the cause.
    fileprivate var rank: Int {
        switch self {
        case .network: 0
        case .timedOut: 1
        case .closed, .unexpectedResponse, .tls: 2
        case .untrustedCertificate, .hostnameMismatch, .clientCertificateRequired,
            .clientCertificateRejected:
            3
        case .otherCluster: 4
        }
    }
}
