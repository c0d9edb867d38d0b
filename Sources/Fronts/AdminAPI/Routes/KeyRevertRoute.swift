internal import Hummingbird
internal import MartletAPIKit
internal import MartletBytes
internal import MartletResources

/// Reverts a key or a prefix.
enum KeyRevertRoute {
    private struct Body: Codable {
        let key: BytesInput?
        let prefix: BytesInput?
        let toRevision: Int64?
        let toTime: Int64?
        let toAgeMs: Int64?
        let fromRevision: Int64?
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

    private struct Outcome: Encodable {
        struct Example: Encodable {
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

        init(_ plan: LossPlan, _ tally: RevertTally, of run: RevertRun) {
            self.plan = plan
            (toRevision, fromRevision) = (run.revert.toRevision, run.revert.fromRevision)
            time = run.revert.time
            undo = run.undoRevisions.map { ["to_revision": $0.to, "from_revision": $0.from] }
            counts = Dictionary(
                uniqueKeysWithValues: RevertAction.allCases.map { ($0.rawValue, tally[$0]) }
            )
            examples = tally.examples.map {
                Example(key: BytesField($0, limit: Limits.previewBytes), action: $1)
            }
        }
    }

    /// The skipped keys that an error names.
    private static let namedKeysMax = 5

    static func respond(to request: APIRequest, _ store: some HistoryStore) async throws -> Response
    {
        let body = try await request.body(Body.self)
        let revert: KeyRevert
        do {
            revert = try await KeyRevert(
                body.scope(),
                in: request.path(),
                to: body.target(),
                from: body.fromRevision,
                dropsEndedLeases: body.dropEndedLeases == true,
                reading: store
            )
        } catch {
            throw failure(error)
        }
        var (plan, run) = (revert.plan, RevertRun(revert))
        guard try Consent(dryRun: body.dryRun, accept: body.accept).approve(&plan) else {
            return try .json(Outcome(plan, revert.expected, of: run))
        }
        do {
            try await run.run(in: store)
            if run.missedCount > 0 { throw skipped(in: run) }
        } catch {
            var failure = failure(error)
            failure.message +=
                "; keys reverted from revision \(revert.fromRevision) to \(revert.toRevision): "
                + "\(run.done.writeCount)"
            throw failure
        }
        return try .json(Outcome(plan, run.done, of: run))
    }

    private static func skipped(in run: RevertRun) -> APIError {
        let keys = run.done.examples.filter { !$0.action.isWrite }.prefix(namedKeysMax)
        let names = keys.map { "'\(BytesField($0.key, limit: Limits.previewBytes).data)'" }
        return APIError(
            .conflict,
            "keys skipped because they changed meanwhile: \(run.missedCount), such as "
                + names.joined(separator: ", ")
        )
    }

    private static func failure(_ error: any Error) -> APIError {
        guard let error = error as? RevertError else { return APIError(error) }
        let code: APIError.Code =
            switch error {
            case .denied: .forbidden
            case .compacted: .compacted
            case .tooLarge: .tooLarge
            case .futureTime, .futureRevision, .reversed: .invalidRequest
            case .systemKeyspace, .mirror, .undated: .conflict
            }
        return APIError(code, "\(error.cause); \(error.fix)")
    }
}
