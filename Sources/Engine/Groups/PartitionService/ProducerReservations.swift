internal import MartletModel

/// The producers that transactions are adding to a partition, and that it has no state for yet.
///
/// A marker adds that state and cannot be rejected, so the memory is charged beforehand. Reservations are
/// local to one replica and not durable.
struct ProducerReservations {
    /// The number of requests that have made each reservation.
    private var current: [ProducerID: Int] = [:]
    private var previous: [ProducerID: Int] = [:]

    var count: Int { current.count + previous.count }

    var isEmpty: Bool { current.isEmpty && previous.isEmpty }

    func contains(_ id: ProducerID) -> Bool { current[id] != nil || previous[id] != nil }

    mutating func insert(_ id: ProducerID) {
        current[id, default: 0] += (previous.removeValue(forKey: id) ?? 0) + 1
    }

    /// Takes back one `insert`.
    mutating func cancel(_ id: ProducerID) {
        guard let count = current[id] else { return }
        if count > 1 { current[id] = count - 1 } else { remove(id) }
    }

    mutating func remove(_ id: ProducerID) {
        previous[id] = nil
        current[id] = nil
        // A dictionary keeps its capacity.
        if isEmpty { self = ProducerReservations() }
    }

    /// Drops those that were made before the previous call.
    mutating func expire() { (previous, current) = (current, [:]) }
}
