internal import Bytes
internal import EtcdWire

/// What a probe or a person asks over plain HTTP, with etcd's answers: `/version`, `/health`,
/// `/livez` and `/readyz` with their checks, and `/metrics`.
enum PlainHTTP: Equatable {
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

    init(_ request: PlainRequest) {
        let words = request.path.split(separator: "/").map(String.init)
        switch words.first {
        case "version" where words.count == 1: self = .version
        case "metrics" where words.count == 1: self = .metrics
        case "health" where words.count == 1:
            self = .health(
                isSerializable: request.values(of: "serializable").first == "true",
                excluded: request.values(of: "exclude")
            )
        case "livez": self = Self.probe("livez", Self.liveChecks, words, request)
        case "readyz": self = Self.probe("readyz", Self.readyChecks, words, request)
        default: self = .notFound
        }
        if self != .notFound, request.method != "GET", request.method != "HEAD" {
            self = .methodNotAllowed
        }
    }

    /// All checks of a probe, or the one that its path names.
    private static func probe(
        _ name: String,
        _ checks: [Check],
        _ words: [String],
        _ request: PlainRequest
    ) -> PlainHTTP {
        let named = words.count == 1 ? checks : checks.filter { words.dropFirst() == [$0.rawValue] }
        guard !named.isEmpty else { return .notFound }
        // As in etcd, the path of a single check ignores `exclude`.
        let excluded = words.count == 1 ? request.values(of: "exclude") : []
        return .probe(
            Probe(
                name: name,
                checks: named.filter { !excluded.contains($0.rawValue) },
                isVerbose: !request.values(of: "verbose").isEmpty
            )
        )
    }

    /// Whether the answer describes one keyspace and not the whole node.
    var isPerKeyspace: Bool {
        switch self {
        case .health, .probe: true
        case .version, .metrics, .notFound, .methodNotAllowed: false
        }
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

    /// The answer, given what the read's failure was, if there was one.
    ///
    /// `metrics` makes the page of them.
    func response(
        _ health: NodeHealth,
        readFailure: String?,
        metrics: () -> String
    ) -> PlainResponse {
        switch self {
        case .metrics: PlainResponse(status: .ok, contentType: .metrics, body: metrics())
        case .version:
            PlainResponse(
                status: .ok,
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
        case .notFound: PlainResponse(status: .notFound, body: "404 page not found\n")
        case .methodNotAllowed:
            PlainResponse(status: .methodNotAllowed, body: "Method Not Allowed\n")
        }
    }

    private static func health(
        _ health: NodeHealth,
        isSerializable: Bool,
        excluded: [String],
        readFailure: String?
    ) -> PlainResponse {
        let reason =
            if let alarm = health.alarm(excluding: excluded) {
                "ALARM \(alarm)"
            } else if !isSerializable, !health.hasLeader {
                "RAFT NO LEADER"
            } else {
                readFailure.map { "RANGE ERROR:\($0)" } ?? ""
            }
        let isHealthy = reason.isEmpty
        var body = Array("{\"health\":\"\(isHealthy)\",\"reason\":".utf8)
        ProtoJSON.append(reason, to: &body)
        return PlainResponse(
            status: isHealthy ? .ok : .unavailable,
            contentType: .json,
            body: String(decoding: body, as: UTF8.self) + (isHealthy ? "}" : "}\n")
        )
    }
}

extension PlainHTTP.Probe {
    func response(_ health: NodeHealth, readFailure: String?) -> PlainResponse {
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
        if hasFailed { return PlainResponse(status: .unavailable, body: report + "\n") }
        return PlainResponse(status: .ok, body: isVerbose ? report + "ok\n" : "ok\n")
    }

    func failure(
        of check: PlainHTTP.Check,
        _ health: NodeHealth,
        readFailure: String?
    ) -> String? {
        switch check {
        case .dataCorruption: health.isCorrupt ? "alarm activated: CORRUPT" : nil
        case .linearizableRead: readFailure
        case .nonLearner: health.isLearner ? "not supported for learner" : nil
        case .serializableRead: nil
        }
    }
}
