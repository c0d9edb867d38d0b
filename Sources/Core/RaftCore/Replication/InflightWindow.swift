internal import DequeModule
internal import MartletModel

/// The flow-control window of unacknowledged appends to one follower, bounded in count and bytes.
struct InflightWindow: Sendable {
    private struct Flight {
        let lastIndex: LogIndex
        let weight: Int
    }

    private var flights = Deque<Flight>()
    private var weight = 0
    private let countMax: Int
    private let weightMax: Int

    init(countMax: Int, weightMax: Int) {
        self.countMax = countMax
        self.weightMax = weightMax
    }

    var count: Int { flights.count }

    /// Whether sending must pause; the last append may exceed the byte limit, so any size can be
    /// sent.
    var isFull: Bool { count >= countMax || weight >= weightMax }

    mutating func add(upTo lastIndex: LogIndex, weight: Int) {
        flights.append(Flight(lastIndex: lastIndex, weight: weight))
        self.weight += weight
    }

    /// Frees the appends that end at or before `index`, since acknowledgements are cumulative.
    mutating func free(upTo index: LogIndex) {
        while let flight = flights.first, flight.lastIndex <= index {
            weight -= flight.weight
            flights.removeFirst()
        }
    }

    mutating func clear() {
        flights.removeAll(keepingCapacity: true)
        weight = 0
    }
}
