internal import MartletFormats

/// The sum of the members' traffic histories, aligned at their ends so that their clocks do not matter.
struct RecentTraffic: Codable, Sendable {
    struct Throttling: Codable, Sendable {
        var throttled = 0.0
    }

    struct Sample: Codable, Sendable {
        /// The middle of the interval, to within half its length.
        let timeMs: Int64
        var total = Traffic.Entry(resource: Throttling())

        /// Empty for a tenant's admin.
        var nodes: [Traffic.Node] = []

        mutating func add(_ interval: TrafficInterval, of node: String) {
            let seconds = Double(TrafficInterval.milliseconds) / 1_000
            total.rates.requests += Double(interval.requests) / seconds
            total.rates.bytesIn += Double(interval.bytesIn) / seconds
            total.rates.bytesOut += Double(interval.bytesOut) / seconds
            total.resource.throttled += Double(interval.throttled) / seconds
            guard let used = interval.cpuUs else { return }
            nodes.append(Traffic.Node(name: node, cpu: Double(used) / 1e6 / seconds))
        }
    }

    /// Oldest first.
    private(set) var samples: [Sample]

    /// The members that some samples leave out, because they are down, restarted or keep no history.
    private(set) var missingNodes: [String] = []

    init(_ members: [MemberAnswer], spanMs: Int64, at timeMs: Int64) {
        let longest = members.compactMap { $0.report?.trafficHistory?.count }.max() ?? 0
        let length = TrafficInterval.milliseconds
        let count = min(longest, TrafficInterval.keptCount, Int(spanMs / length))
        samples = (0..<count).map { Sample(timeMs: timeMs - Int64(count - $0) * length) }
        for member in members {
            let intervals = member.report?.trafficHistory?.suffix(count)
            // Nodes that started together can differ by one interval.
            if intervals.map({ $0.count < count - 1 }) ?? true { missingNodes.append(member.name) }
            for (index, interval) in zip((0..<count).reversed(), (intervals ?? []).reversed()) {
                samples[index].add(interval, of: member.name)
            }
        }
    }
}
