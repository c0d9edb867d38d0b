internal import MartletEtcdWire
internal import MartletModel

/// The routes `/version`, `/health`, `/livez`, `/readyz` and `/metrics`, with etcd's responses.
enum ProbeRoute: Equatable {
    case version
    case metrics
    case health(isSerializable: Bool, excluded: [String])
    case probe(Probe)
    case notFound
    case methodNotAllowed

    struct Probe: Equatable {
        var name: String
        var checks: [Check]
        var isVerbose: Bool
    }

    /// One thing that can be wrong with a node.
    enum Check: String, CaseIterable {
        case dataCorruption = "data_corruption"
        case serializableRead = "serializable_read"
        case linearizableRead = "linearizable_read"
        case nonLearner = "non_learner"
    }

    private static let readyChecks: [Check] = [
        .dataCorruption, .serializableRead, .linearizableRead, .nonLearner,
    ]
    private static let liveChecks: [Check] = [.serializableRead]

    init(method: String, target: RequestTarget) {
        let words = target.path.split(separator: "/").map(String.init)
        switch words.first {
        case "version" where words.count == 1: self = .version
        case "metrics" where words.count == 1: self = .metrics
        case "health" where words.count == 1:
            self = .health(
                isSerializable: target.values(of: "serializable").first == "true",
                excluded: target.values(of: "exclude")
            )
        case "livez": self = Self.probe("livez", Self.liveChecks, words, target)
        case "readyz": self = Self.probe("readyz", Self.readyChecks, words, target)
        default: self = .notFound
        }
        if self != .notFound, method != "GET", method != "HEAD" {
            self = .methodNotAllowed
        }
    }

    /// All checks of a probe, or the one that its path names.
    private static func probe(
        _ name: String,
        _ checks: [Check],
        _ words: [String],
        _ target: RequestTarget
    ) -> ProbeRoute {
        let named = words.count == 1 ? checks : checks.filter { words.dropFirst() == [$0.rawValue] }
        guard !named.isEmpty else { return .notFound }
        // As in etcd, the path of a single check ignores `exclude`.
        let excluded = words.count == 1 ? target.values(of: "exclude") : []
        return .probe(
            Probe(
                name: name,
                checks: named.filter { !excluded.contains($0.rawValue) },
                isVerbose: !target.values(of: "verbose").isEmpty
            )
        )
    }

    /// Who may use a route of the etcd port in a cluster that requires authentication.
    enum Policy {
        case open

        /// Identities of the default tenant that may describe the cluster.
        case monitoring
    }

    var policy: Policy {
        switch self {
        case .version, .health, .probe, .notFound, .methodNotAllowed: .open
        case .metrics: .monitoring
        }
    }

    /// Whether the answer describes one keyspace and not the whole node.
    var isPerKeyspace: Bool {
        switch self {
        case .health, .probe: true
        case .version, .metrics, .notFound, .methodNotAllowed: false
        }
    }

    /// Whether the answer depends on the state of a replica; liveness does not.
    var dependsOnReplica: Bool {
        guard case .probe(let probe) = self else { return isPerKeyspace }
        return probe.checks.contains(.dataCorruption) || probe.checks.contains(.linearizableRead)
    }

    /// Whether the answer depends on a linearizable read.
    func needsRead(_ health: NodeHealth) -> Bool {
        switch self {
        case .health(let isSerializable, let excluded):
            !isSerializable && health.alarm(excluding: excluded) == nil
        case .probe(let probe): probe.checks.contains(.linearizableRead)
        case .version, .metrics, .notFound, .methodNotAllowed: false
        }
    }

    /// The response, given the error of the linearizable read if there was one.
    ///
    /// The metrics page is collected asynchronously and has no response here.
    func response(_ health: NodeHealth, readFailure: String?) -> ProbeResponse {
        switch self {
        case .metrics: preconditionFailure("the metrics page is collected from all shards")
        case .version:
            ProbeResponse(
                status: 200,
                contentType: .json,
                body: "{\"etcdserver\":\"\(ServerVersion.etcd)\",\"etcdcluster\":"
                    + "\"\(ServerVersion.cluster)\",\"storage\":\"\(ServerVersion.storage)\"}"
            )
        case .health(let isSerializable, let excluded):
            Self.health(
                health,
                isSerializable: isSerializable,
                excluded: excluded,
                readFailure: readFailure
            )
        case .probe(let probe): probe.response(health, readFailure: readFailure)
        case .notFound: ProbeResponse(status: 404, body: "404 page not found\n")
        case .methodNotAllowed: .methodNotAllowed(allowing: "GET")
        }
    }

    private static func health(
        _ health: NodeHealth,
        isSerializable: Bool,
        excluded: [String],
        readFailure: String?
    ) -> ProbeResponse {
        let reason =
            if let alarm = health.alarm(excluding: excluded) {
                "ALARM \(alarm)"
            } else if isSerializable {
                // Used as a liveness probe, and a restart would only set back a node that is catching up.
                ""
            } else if !health.hasLeader {
                "RAFT NO LEADER"
            } else {
                (readFailure ?? health.obstacle).map { "RANGE ERROR:\($0)" } ?? ""
            }
        let isHealthy = reason.isEmpty
        var body = Array("{\"health\":\"\(isHealthy)\",\"reason\":".utf8)
        ProtoJSON.append(reason, to: &body)
        return ProbeResponse(
            status: isHealthy ? 200 : 503,
            contentType: .json,
            body: String(decoding: body, as: UTF8.self) + (isHealthy ? "}" : "}\n")
        )
    }
}

extension ProbeRoute.Probe {
    func response(_ health: NodeHealth, readFailure: String?) -> ProbeResponse {
        var report = ""
        var hasFailed = false
        for check in checks {
            if let failure = failure(of: check, health, readFailure: readFailure) {
                report += "[-]\(check.rawValue) failed: \(failure)\n"
                hasFailed = true
            } else {
                report += "[+]\(check.rawValue) ok\n"
            }
        }
        if hasFailed { return ProbeResponse(status: 503, body: report + "\n") }
        return ProbeResponse(status: 200, body: isVerbose ? report + "ok\n" : "ok\n")
    }

    func failure(
        of check: ProbeRoute.Check,
        _ health: NodeHealth,
        readFailure: String?
    ) -> String? {
        switch check {
        case .dataCorruption: health.isCorrupt ? "alarm activated: CORRUPT" : nil
        case .linearizableRead: readFailure
        case .nonLearner:
            health.isLearner
                ? "not supported for learner"
                : health.lacksVote ? "the node does not vote yet" : nil
        // A node that is catching up is alive, and a restart would only set it back.
        case .serializableRead: name == "livez" ? nil : health.obstacle
        }
    }
}
