internal import MartletModel
internal import MartletStreams

/// Detects stale EndTxn requests from producers whose epoch does not increase with each transaction.
///
/// Before `transaction.version` 2, an EndTxn does not name its transaction. The client may have given up
/// on it, retried on another connection and begun its next transaction, which the delayed request would
/// then end (KAFKA-17754). Requests on one connection keep their order. An EndTxn is therefore accepted
/// only on the producer's latest connection, and only if that was opened during this coordinator's term.
final class EndTransactionFence {
    private struct Producer {
        var id: ProducerID
        var epoch: ProducerEpoch

        /// The connection of its latest EndTxn, or zero if it has sent none in this epoch.
        var connection: UInt64
    }

    /// The producers by transactional ID.
    private var producers: [ByteSlice: Producer] = [:]

    /// The oldest connection that is accepted from an unknown producer.
    private var firstConnection: UInt64

    init(nextConnection: UInt64) { firstConnection = nextConnection }

    /// Accepts any connection for a new epoch, of which no request can be in flight.
    func begin(_ identity: ProducerIdentity, nextConnection: UInt64) {
        record(identity, on: 0, nextConnection)
    }

    /// Checks an EndTxn, and remembers its connection if it is accepted.
    func isStale(
        _ identity: ProducerIdentity,
        on connection: UInt64,
        nextConnection: UInt64
    ) -> Bool {
        var oldest = firstConnection
        if let known = producers[identity.transactionalID], known.id == identity.producer {
            // A fenced producer must get that error from the coordinator.
            guard identity.epoch >= known.epoch else { return false }
            if identity.epoch == known.epoch { oldest = known.connection }
        }
        guard connection >= oldest else { return true }
        record(identity, on: connection, nextConnection)
        return false
    }

    /// A full table is cleared, which makes all its producers reconnect.
    private func record(_ identity: ProducerIdentity, on connection: UInt64, _ next: UInt64) {
        let id = identity.transactionalID
        if producers.count >= CoordinatorServiceLimits.fencedProducersMax, producers[id] == nil {
            producers = [:]
            firstConnection = next
        }
        // A key must not keep its request in memory.
        producers[producers[id] == nil ? id.compacted : id] = Producer(
            id: identity.producer,
            epoch: identity.epoch,
            connection: connection
        )
    }
}
