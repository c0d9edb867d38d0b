internal import MartletController
internal import MartletStreams

/// The share group of a run.
struct QueueOptions: Sendable {
    var members: Int
    var isolation: Isolation

    /// Nil for the defaults: no limit and no dead-letter topic, so members reject nothing.
    var deliveryLimit: Int16?
    var recordLocksMax: Int

    /// When the dead-letter topic is created, in nanoseconds; letters have to wait for a late one.
    var deadLetterTopicTime: UInt64
}

extension SimulationOptions {
    /// A streams run in which a share group consumes the main topic; a quarter of them are tiered.
    public init(queuesSeed seed: UInt64) {
        var random = SeededGenerator(seed: seed, subsystem: "queues")
        if random.happens(permille: 250) {
            self.init(tieringSeed: seed)
        } else {
            self.init(streamsSeed: seed)
        }
        level = .newest
        faultSeconds = random.between(UInt64(5)...12)
        faultPause = random.pick([400_000_000, 1_000_000_000, 2_000_000_000])
        if random.happens(permille: 600) { network = .calm }
        clients = 1
        clientPause = 100_000_000
        // The share group takes the consumer group's ID, whose coordinator is observed.
        (streams.members, streams.consumers) = (0, 0)
        (streams.readers, streams.hastyProducers) = (1, 0)
        streams.queue = QueueOptions(
            members: random.between(2...4),
            isolation: random.pick([.readCommitted, .readUncommitted]),
            deliveryLimit: random.pick([1, 2, 3, 5]),
            recordLocksMax: random.pick([20, 100, 2_000]),
            deadLetterTopicTime: random.pick([0, 0, 3_000_000_000])
        )
        if random.happens(permille: 200) { streams.queue?.deliveryLimit = nil }
    }
}
