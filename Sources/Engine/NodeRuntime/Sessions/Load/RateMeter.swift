internal import MartletController
internal import MartletModel

/// Turns one front's traffic counters into rates, so that measuring them adds nothing to a request.
struct RateMeter {
    private struct Reading: Equatable {
        let group: GroupID
        let writes: UInt64
        let timedRequests: UInt64
        let bytesIn: UInt64
        let bytesOut: UInt64

        init(_ group: GroupID, _ traffic: GroupTraffic) {
            self.group = group
            (writes, timedRequests) = (traffic.writes, traffic.timedRequests)
            (bytesIn, bytesOut) = (traffic.bytesIn, traffic.bytesOut)
        }
    }

    /// In the table's order.
    private var readings: [Reading] = []

    /// The rates of the groups that had traffic in the `milliseconds` since the previous call.
    mutating func measure(
        _ table: TrafficTable,
        milliseconds: Int,
        isKeyspace: (GroupID) -> Bool
    ) -> [GroupRate] {
        let earlier = readings
        readings = zip(table.groups, table.counters).map { Reading($0, $1) }
        // Most groups keep their position, so an idle one costs only a comparison.
        func hasStayed(_ index: Int) -> Bool {
            index < min(earlier.count, table.groups.count)
                && earlier[index].group == table.groups[index]
        }
        var displaced: [GroupID: Reading] = [:]
        for index in earlier.indices where !hasStayed(index) {
            displaced[earlier[index].group] = earlier[index]
        }
        return readings.enumerated().compactMap { index, new in
            let known = hasStayed(index) ? earlier[index] : displaced[new.group]
            let old = known ?? Reading(new.group, GroupTraffic())
            guard new != old else { return nil }
            func rate(_ counter: (Reading) -> UInt64, times weight: Int = 1) -> Int {
                // The counters of a deleted group can start again at zero.
                let count = counter(new) - min(counter(new), counter(old))
                return Int(min(Double(count) * Double(weight * 1_000) / Double(milliseconds), 1e15))
            }
            // A partition's `writes` are records, whereas the cost is per batch.
            let isKeyspace = isKeyspace(new.group)
            let requests = rate(
                { isKeyspace ? $0.writes : $0.timedRequests },
                times: GroupRate.requestBytes
            )
            return GroupRate(
                new.group,
                written: requests + rate(\.bytesIn),
                fetched: isKeyspace ? 0 : rate(\.bytesOut)
            )
        }
    }
}
