internal import Hummingbird
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Reverts a key or a prefix.
enum KeyRevertRoute {
    struct Body: Codable {
        let key: BytesInput?
        let prefix: BytesInput?
        let toRevision: Int64?
        let toTime: Int64?
        let toAgeMs: Int64?
        let fromRevision: Int64?
        let skipChanged: Bool?
        let dropEndedLeases: Bool?
        let dryRun: Bool?
        let accept: [String]?

        func scope() throws(APIError) -> KeyScope {
            switch (try key?.bytes(of: "key"), try prefix?.bytes(of: "prefix")) {
            case (let key?, nil): KeyScope(key, isPrefix: false)
            case (nil, let prefix?): KeyScope(prefix, isPrefix: true)
            default: throw APIError(.invalidRequest, "give either key or prefix")
            }
        }

        func target() throws(APIError) -> KeyRevert.Target {
            switch (toRevision, toTime, toAgeMs) {
            case (let revision?, nil, nil) where revision > 0: .revision(revision)
            case (nil, let time?, nil) where time > 0: .time(milliseconds: time)
            case (nil, nil, let age?) where age > 0: .age(milliseconds: age)
            default:
                throw APIError(
                    .invalidRequest,
                    "give one of to_revision, to_time and to_age_ms, as a positive number"
                )
            }
        }
    }

    struct Outcome: Codable {
        struct Example: Codable {
            let key: BytesField
            let action: RevertAction
        }

        let plan: LossPlan
        let toRevision: Int64
        let fromRevision: Int64
        let time: Int64?
        let undo: [String: Int64]?
        let counts: [String: Int]
        let examples: [Example]

        init(_ plan: LossPlan, _ tally: RevertTally, of revert: KeyRevert) {
            self.plan = plan
            (toRevision, fromRevision) = (revert.toRevision, revert.fromRevision)
            time = revert.time
            undo = tally.undoRevisions.map { ["to_revision": $0.to, "from_revision": $0.from] }
            counts = Dictionary(
                uniqueKeysWithValues: RevertAction.allCases.map { ($0.rawValue, tally[$0]) }
            )
            examples = tally.examples.map {
                Example(key: BytesField($0, limit: Limits.previewBytes), action: $1)
            }
        }
    }

    static func respond(to request: APIRequest, _ store: some HistoryStore) async throws -> Response
    {
        let body = try await request.body(Body.self)
        do {
            let revert = try await KeyRevert(
                body.scope(),
                in: request.path(),
                to: body.target(),
                from: body.fromRevision,
                skipsChanged: body.skipChanged == true,
                dropsEndedLeases: body.dropEndedLeases == true,
                reading: store
            )
            var plan = revert.plan
            let isApproved = try Consent(dryRun: body.dryRun, accept: body.accept).approve(&plan)
            let tally = isApproved ? try await revert.run(in: store) : revert.expected
            return try .json(Outcome(plan, tally, of: revert))
        } catch let error as RevertError {
            let code: APIError.Code =
                switch error {
                case .denied: .forbidden
                case .compacted: .compacted
                case .futureTime, .futureRevision, .reversed: .invalidRequest
                case .systemKeyspace, .mirror, .undated, .changed, .outdated: .conflict
                }
            throw APIError(code, "\(error.cause); \(error.fix)")
        }
    }
}
