internal import MartletNodeRuntime
internal import MartletServiceModel
internal import Synchronization

/// The counters of a node's feature flags, which appear once they have been used.
final class FlagMetrics: Sendable {
    enum ChangeResult: String, CaseIterable { case applied, unchanged, invalid, conflict }

    private struct Values {
        var evaluations: [FlagEvaluation.Reason: UInt64] = [:]
        var changes: [ChangeResult: UInt64] = [:]
        var subscribers: UInt64 = 0
    }

    private let values = Mutex<Values?>(nil)

    func count(_ evaluations: [FlagEvaluation]) {
        update { values in
            for evaluation in evaluations { values.evaluations[evaluation.reason, default: 0] += 1 }
        }
    }

    func count(change: ChangeResult) { update { $0.changes[change, default: 0] += 1 } }

    func whileSubscribed<Value>(_ body: () async throws -> Value) async rethrows -> Value {
        update { $0.subscribers += 1 }
        defer { update { $0.subscribers -= 1 } }
        return try await body()
    }

    func write(into page: inout Exposition) {
        guard let values = values.withLock({ $0 }) else { return }
        page.write(.flagEvaluations) { samples in
            for reason in FlagEvaluation.Reason.allCases {
                let name = reason == .notFound ? "not_found" : reason.rawValue.lowercased()
                samples.add(Exposition.labels([("reason", name)]), values.evaluations[reason] ?? 0)
            }
        }
        page.write(.flagChanges) { samples in
            for result in ChangeResult.allCases {
                samples.add(
                    Exposition.labels([("result", result.rawValue)]),
                    values.changes[result] ?? 0
                )
            }
        }
        page.write(.flagSubscribers, values.subscribers)
    }

    private func update(_ change: (inout Values) -> Void) {
        values.withLock { stored in
            var values = stored ?? Values()
            change(&values)
            stored = values
        }
    }
}
