import FoundationEssentials
import Logging
import MartletAdminClient
import MartletClientCore
import NIOSSL

/// What every reconciler needs.
struct Environment: Sendable {
    let client: KubernetesClient
    let domain: String
    let isOnOpenShift: Bool
    let resync: Duration
    let logger: Logger
    let metrics = OperatorMetrics()

    /// In whole seconds, as Kubernetes stores times.
    var now: Date { Date(timeIntervalSince1970: Date().timeIntervalSince1970.rounded(.down)) }

    func names(of cluster: Cluster) -> ClusterNames {
        ClusterNames(cluster.key, domain: domain, isOnOpenShift: isOnOpenShift)
    }

    /// Logs an event and records it in Kubernetes; a failure to record it changes no decision.
    func announce(_ outcome: Outcome, about object: some KubernetesObject) async {
        let kind = type(of: object).type.kind
        logger.log(
            level: outcome.reason.isWarning ? .warning : .info,
            "\(outcome.message)",
            metadata: ["object": "\(kind) \(object.key)", "reason": "\(outcome.reason.text)"]
        )
        try? await client.record(
            reason: outcome.reason.text,
            message: outcome.message,
            isWarning: outcome.reason.isWarning,
            about: object
        )
    }

    /// Runs `body` as the cluster's admin, with the certificate of the CA that its clients trust.
    func withAdmin<Value>(
        of cluster: Cluster,
        nodes: [Int]? = nil,
        _ body: (AdminClient, _ authority: String) async throws -> Value
    ) async throws -> Value {
        let names = names(of: cluster)
        let isUp = cluster.status.readyReplicas ?? 0 > 0
        let ordinals = nodes ?? Array(0..<(isUp ? cluster.status.replicas ?? 0 : 0))
        guard !ordinals.isEmpty else {
            throw Outcome(.clusterUnavailable, "no node of cluster \(cluster.key) is ready")
        }
        let login = try await client.get(Secret.self, names.admin)
        guard let user = login?["username"], let password = login?["password"],
            let authority = try await client.get(Secret.self, names.tls(.client))?["ca.crt"],
            let tls = try? TLSConfiguration.adminClient(authority: authority)
        else {
            throw Outcome(
                .clusterUnavailable,
                "the Secret \(names.admin) needs username and password, and \(names.tls(.client)) needs ca.crt"
            )
        }
        var configuration = AdminClient.Configuration(
            endpoints: ordinals.map {
                Endpoint(host: names.host($0), port: ClusterNames.adminPort)
            },
            tls: tls,
            // `martlet-pod` ignores a final line break too.
            credentials: .password(user: user.firstLine, password: password.firstLine)
        )
        configuration.requestTimeout = .seconds(15)
        return try await AdminClient.with(configuration) { try await body($0, authority) }
    }
}

extension String {
    var firstLine: String { String(prefix { !$0.isNewline }) }
}

extension Outcome {
    /// Describes any failure of a reconciliation.
    init(_ error: any Error) {
        switch error {
        case let outcome as Outcome: self = outcome
        case let error as AdminError:
            let verdicts: [AdminError.Code?] = [.invalidRequest, .conflict, .notFound, .tooLarge]
            self.init(verdicts.contains(error.code) ? .rejected : .clusterUnavailable, "\(error)")
        default: self.init(.retrying, "\(error)")
        }
    }
}
