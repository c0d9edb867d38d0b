internal import MartletNodeRuntime
internal import Synchronization

/// The counters of a node's catalogue routes and DNS listeners; one that is zero is not shown.
final class DiscoveryMetrics: Sendable {
    /// By family and by the values of its labels.
    private let counts = Mutex<[String: [[String]: UInt64]]>([:])

    func noteRegistration() { count(.serviceRegistrations) }

    func note(_ renewal: CatalogStore.Renewal) {
        switch renewal {
        case .renewed: count(.serviceHeartbeats, "renewed")
        case .expired: count(.serviceHeartbeats, "expired")
        case .replaced: count(.serviceHeartbeats, "replaced")
        }
    }

    func noteResponse(_ code: DNSResponse.Code, transport: String, isTruncated: Bool) {
        count(.dnsResponses, transport, code.mnemonic)
        if isTruncated { count(.dnsTruncated) }
    }

    func noteDropped() { count(.dnsDropped) }

    func write(into page: inout Exposition) {
        let counts = counts.withLock { $0 }
        for metric in Metric.discovery {
            let labelled = (counts[metric.name] ?? [:]).map { values, count in
                (Exposition.labels(zip(metric.labels, values).map { ($0, $1) }), count)
            }
            var samples = Exposition.Samples()
            for (labels, count) in labelled.sorted(by: <) { samples.add(labels, count) }
            page.write(metric, samples: samples)
        }
    }

    private func count(_ metric: Metric, _ labels: String...) {
        counts.withLock { $0[metric.name, default: [:]][labels, default: 0] += 1 }
    }
}
