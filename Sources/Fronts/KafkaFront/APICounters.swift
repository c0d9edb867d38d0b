internal import MartletKafkaWire
internal import MartletNodeRuntime

/// The latency and errors of one shard's Kafka requests, by API.
struct APICounters {
    private struct Entry {
        var durations = Histogram.requestTime

        /// An API has few different errors, so they are searched in order.
        var errors: [(code: KafkaErrorCode, count: UInt64)] = []
    }

    /// Indexed by API key.
    private var entries = [Entry](
        repeating: Entry(),
        count: Int(KafkaAPI.allCases.map(\.rawValue).max() ?? 0) + 1
    )

    mutating func observe(_ api: KafkaAPI, nanoseconds: UInt64) {
        entries[Int(api.rawValue)].durations.observe(nanoseconds)
    }

    mutating func count(_ code: KafkaErrorCode, of api: KafkaAPI) {
        guard code != .none else { return }
        let key = Int(api.rawValue)
        if let index = entries[key].errors.firstIndex(where: { $0.code == code }) {
            entries[key].errors[index].count &+= 1
        } else {
            entries[key].errors.append((code, 1))
        }
    }

    /// An API appears after its first request; Produce and Fetch, which alerts use, from the start.
    func write(into page: inout Exposition) {
        var (durations, errors, failures) = (
            Exposition.Samples(), Exposition.Samples(), Exposition.Samples()
        )
        for api in KafkaAPI.allCases {
            let entry = entries[Int(api.rawValue)]
            guard
                api == .produce || api == .fetch || entry.durations.total > 0
                    || !entry.errors.isEmpty
            else { continue }
            let labels = Exposition.labels([("api", api.name)])
            durations.add(labels, entry.durations)
            failures.add(labels, entry.errors.reduce(0) { $0 + ($1.code.isFailure ? $1.count : 0) })
            for (code, count) in entry.errors {
                errors.add(Exposition.labels([("api", api.name), ("error", "\(code)")]), count)
            }
        }
        page.write(.kafkaRequestDurations, samples: durations)
        page.write(.kafkaRequestErrors, samples: errors)
        page.write(.kafkaRequestFailures, samples: failures)
    }
}

extension KafkaErrorCode {
    /// Whether the cluster could not serve a valid request; a redirect to another node is routine.
    fileprivate var isFailure: Bool {
        switch self {
        case .unknownServerError, .leaderNotAvailable, .requestTimedOut, .brokerNotAvailable,
            .coordinatorNotAvailable, .notEnoughReplicas, .notEnoughReplicasAfterAppend,
            .kafkaStorageError:
            true
        default: false
        }
    }
}
