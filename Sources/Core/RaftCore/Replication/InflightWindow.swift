internal import DequeModule
internal import MartletModel

/// The appends under way to one follower: bounded in number and in bytes, freed as they are answered.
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

    /// The last append may overshoot the bytes, so that one of any size can go.
    var isFull: Bool { count >= countMax || weight >= weightMax }

    mutating func add(upTo lastIndex: LogIndex, weight: Int) {
        flights.append(Flight(lastIndex: lastIndex, weight: weight))
        self.weight += weight
    }

    /// All appends up to `index` have arrived: an answer vouches for those before it, too.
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
