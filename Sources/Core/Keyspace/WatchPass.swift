internal import MartletModel

/// A span of history, with at least the changes that its watches need.
struct WatchPass: Sendable {
    let changes: [WatchChange]

    /// The last revision that it covers.
    let end: Revision

    /// The size at which a delivery ends, after completing the current revision.
    let bytesMax: Int

    /// One watch's matching events and their cost.
    struct Found: Sendable {
        var events: [WatchEvent] = []
        var bytes = 0
        var evictedBytes = 0
        var comparisons = 0
        var omitsValues = false

        /// The last revision scanned for this watch.
        var end: Revision

        /// Set if the events are from `PinnedHistory`, whose values the current files may lack.
        var source: (any ValueSource)?

        var needsLoad: Bool { evictedBytes > 0 && !omitsValues }
    }

    func events(
        for audience: WatchAudience.Key,
        from next: Revision,
        in keyspace: Keyspace
    ) -> Found {
        var found = Found(end: end, source: keyspace.history.source)
        for change in changes[changes.firstPlace { $0.revision >= next }...] {
            for event in change.events {
                found.comparisons += 1
                guard audience.options.lets(event.type), audience.range.contains(event.version.key)
                else { continue }
                var event = event
                let wantsPrevious = audience.options.contains(.previousValues)
                event.previous = wantsPrevious ? keyspace.version(before: event) : nil
                found.events.append(event)
                found.bytes += event.byteCount
                found.evictedBytes += event.evictedByteCount
            }
            if found.bytes >= bytesMax {
                found.end = change.revision
                break
            }
        }
        return found
    }
}

/// A pass's events in key order, in which each of many watches finds its own by binary search.
struct WatchPassIndex {
    /// Sorting costs as much as this many watches that compare every event.
    static let watchesMin = 16

    private let pass: WatchPass
    private let versions: [KeyVersion]

    init(_ pass: WatchPass) {
        self.pass = pass
        versions = pass.changes.flatMap(\.events).map(\.version).sorted { $0.key < $1.key }
    }

    var searchComparisons: Int { Int.bitWidth - versions.count.leadingZeroBitCount }

    var sortComparisons: Int { versions.count * searchComparisons }

    /// The pass without the changes outside `range`.
    func pass(for range: WatchRange) -> WatchPass {
        let first = versions.firstPlace { $0.key >= range.lower }
        let inside = versions[first...].prefix { range.contains($0.key) }
        guard inside.count < versions.count else { return pass }
        return WatchPass(
            changes: WatchChange.all(of: inside),
            end: pass.end,
            bytesMax: pass.bytesMax
        )
    }
}
