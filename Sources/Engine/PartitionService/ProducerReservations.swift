internal import MartletModel

/// The producers that transactions are adding to a partition, and that it has no state for yet.
///
/// A marker adds that state and cannot be rejected, so the memory is charged beforehand. Reservations are
/// local to one replica and not durable.
struct ProducerReservations {
    private var current: Set<ProducerID> = []
    private var previous: Set<ProducerID> = []

    var count: Int { current.count + previous.count }

    var isEmpty: Bool { current.isEmpty && previous.isEmpty }

    func contains(_ id: ProducerID) -> Bool { current.contains(id) || previous.contains(id) }

    mutating func insert(_ id: ProducerID) {
        previous.remove(id)
        current.insert(id)
    }

    mutating func remove(_ id: ProducerID) {
        previous.remove(id)
        current.remove(id)
        // A set keeps its capacity.
        if isEmpty { self = ProducerReservations() }
    }

    /// Drops those that were made before the previous call.
    mutating func expire() { (previous, current) = (current, []) }
}
