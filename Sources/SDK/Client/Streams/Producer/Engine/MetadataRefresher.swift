internal import NIOCore

/// Decides when a producer requests metadata, and for which topics.
struct MetadataRefresher {
    /// The records that wait for a topic's metadata; the result is nil once it has arrived.
    struct Lookup {
        let result = Promise<MartletError?>()
        let deadline: NIODeadline
    }

    private(set) var lookups: [String: Lookup] = [:]
    private(set) var lastError: MartletError?
    private var stale: Set<String> = []

    /// The topics of the request in flight.
    private var requested: Set<String> = []

    /// The topics that were needed again after that request was sent.
    private var superseded: Set<String> = []
    private var unknownSince: [String: NIODeadline] = [:]
    private var notBefore = NIODeadline.distantPast
    private var failures = 0

    var hasUnknownTopics: Bool { !unknownSince.isEmpty }

    mutating func markStale(_ topic: String) {
        if !requested.contains(topic) { stale.insert(topic) }
    }

    /// Returns what to wait on for metadata that is requested after this call.
    mutating func lookUp(_ topic: String, until deadline: NIODeadline) -> Promise<MartletError?> {
        if let lookup = lookups[topic] { return lookup.result }
        let lookup = Lookup(deadline: deadline)
        lookups[topic] = lookup
        stale.insert(topic)
        if requested.contains(topic) { superseded.insert(topic) }
        if failures == 0 { notBefore = .distantPast }
        return lookup.result
    }

    /// When `begin(at:)` will return topics, if no response comes first.
    var nextRequest: NIODeadline? { requested.isEmpty && !stale.isEmpty ? notBefore : nil }

    /// The topics to request now.
    mutating func begin(at now: NIODeadline) -> [String]? {
        guard let nextRequest, nextRequest <= now else { return nil }
        requested = exchange(&stale, with: [])
        superseded = []
        return requested.sorted()
    }

    /// Ends the request, and returns its topics.
    mutating func end(
        error: MartletError?,
        at now: NIODeadline,
        _ retry: RetryControl
    ) -> Set<String> {
        lastError = error
        failures = error == nil ? 0 : failures + 1
        notBefore =
            now + max(ProducerLimits.metadataInterval, error == nil ? .zero : retry.delay(failures))
        return exchange(&requested, with: [])
    }

    /// Notes that a topic was described, and returns the lookup that this completes.
    mutating func found(_ topic: String) -> Lookup? {
        unknownSince[topic] = nil
        return superseded.contains(topic) ? nil : lookups.removeValue(forKey: topic)
    }

    /// Notes that a topic does not exist, and returns for how long that has been reported.
    mutating func unknown(_ topic: String, at now: NIODeadline) -> TimeAmount {
        let since = unknownSince[topic] ?? now
        unknownSince[topic] = since
        return now - since
    }

    /// Gives up on a topic until a record needs it again, and returns its lookup.
    mutating func abandon(_ topic: String) -> Lookup? {
        unknownSince[topic] = nil
        stale.remove(topic)
        return lookups.removeValue(forKey: topic)
    }
}
