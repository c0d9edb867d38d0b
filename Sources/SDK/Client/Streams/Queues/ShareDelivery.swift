internal import MartletResilience
internal import Synchronization

/// A record that this consumer has locked, until it accepts, releases or rejects it.
///
/// The first of these three counts, and later ones do nothing. They return at once and are sent in the
/// background; ``ShareConsumer/commit()`` waits until the cluster has confirmed them.
public final class ShareDelivery: Sendable {
    private let acquired: AcquiredRecord
    private let context: ShareContext
    private let isAcknowledged = Atomic(false)

    init(_ acquired: AcquiredRecord, _ context: ShareContext) {
        self.acquired = acquired
        self.context = context
    }

    /// The record.
    public var record: ConsumerRecord { acquired.record }

    /// How often the group has been given this record, counted from 1.
    public var deliveryCount: Int { acquired.deliveryCount }

    /// Whether the consumer still has the lock, as far as it knows.
    ///
    /// Once it is false without an acknowledgement, another member may be working on the record.
    public var isLocked: Bool {
        let now = context.clock.now
        return context.state.read { $0.holds(acquired.lock, at: now) }
    }

    /// Marks the record as processed.
    public func accept() { acknowledge(.accept) }

    /// Gives the record back for another delivery, unless it has reached a delivery limit of the group.
    public func release() { acknowledge(.release) }

    /// Marks the record as unprocessable; it goes to the group's dead-letter topic, if there is one.
    public func reject() { acknowledge(.reject) }

    /// Restarts the record's lock, which is only needed beyond ``ShareConsumerConfiguration/maxLockRenewal``.
    public func renew() {
        if !isAcknowledged.load(ordering: .relaxed) {
            context.acknowledge([acquired.lock], as: .renew)
        }
    }

    /// The lock, for the one call that may accept, release or reject the record.
    func claimLock() -> RecordLock.ID? {
        isAcknowledged.exchange(true, ordering: .relaxed) ? nil : acquired.lock
    }

    private func acknowledge(_ type: AcknowledgeType) {
        if let lock = claimLock() { context.acknowledge([lock], as: type) }
    }
}

/// The records that a share consumer acquires; see ``ShareConsumer/deliveries``.
public struct ShareDeliveries: AsyncSequence, Sendable {
    /// A delivery.
    public typealias Element = ShareDelivery

    let context: ShareContext

    /// Starts an iteration; several at once divide the records among themselves.
    ///
    /// - Returns: The iterator.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(context: context) }

    /// Iterates over a share consumer's deliveries.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let context: ShareContext

        /// Waits for the next record.
        ///
        /// - Parameter actor: The caller's isolation.
        /// - Returns: The delivery, or nil once the consumer has stopped.
        /// - Throws: `CancellationError`, or the error that ended the consumer.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws -> ShareDelivery? {
            try await context.nextDeliveries(atMost: 1).first
        }
    }
}
