internal import MartletController
internal import MartletGroups
internal import MartletStorage
internal import MartletStreams

/// What a run varies of Kafka's side, by a generator of its own; none without partitions.
struct StreamsOptions: Sendable {
    var partitions = 0

    /// How many the topic has in the end.
    var partitionsMax = 0
    var replicas = 1

    /// How long it is from one move of a partition to the next, in nanoseconds; zero: there are none.
    var movePause: UInt64 = 0

    /// On how few nodes a move may leave it.
    var replicasMin = 3
    var producers = 0
    var transactionalProducers = 0

    /// Who do not wait for the disks.
    var hastyProducers = 0
    var readers = 0
    /// Of a thousand readers, how many delete records.
    var deletingReadersPermille = 300

    /// Of a thousand fetches, how many are to whoever has a replica.
    var nearPermille = 0
    var members = 0

    /// Of the consumer protocol.
    var consumers = 0

    /// Of the classic protocol, in the same group, which they have to themselves at first.
    var classicConsumers = 0
    /// Whether the listener requires SASL.
    var requiresLogin = false

    /// Of a thousand requests, how many come a second time, later.
    var repeatsPermille = 30

    /// Of a thousand Produce requests, how many fail late while the following ones succeed.
    var producesLostPermille = 10

    /// How long a client rests between two moves, in nanoseconds.
    var clientPause: UInt64 = 10_000_000

    /// What each producer writes at most: the run's cost is bounded, whatever its length.
    var batches = 0
    var transactions = 0

    /// How many keys records have; zero: the topic is not compacted.
    var keys = 0

    /// How much must be new before a partition is compacted, and how long deletions are to be seen.
    var compaction = CompactionRules()

    /// Where records go from memory.
    var segments = SegmentSettings()

    /// Which batches stay in the journal's files.
    var extents = ExtentPolicy()

    /// Whether the topics are tiered.
    var isTiered = false

    /// Whether `SalvageWorkload` damages objects.
    var salvages = false

    /// Whether a partition must be read from the store in the end, after its local copies are gone.
    var readsBackUploads = false

    /// A record is less than this many milliseconds old when it is sent; nil gives all the same timestamp.
    var timestampSpread: Int?

    /// The topics' `retention.ms`; nil is no limit.
    var retentionMilliseconds: Int64?

    /// The bytes of entries after which a start saves partitions; nil is the shard's record memory.
    var replayBytes: Int?

    /// The share group, if the run has one.
    var queue: QueueOptions?

    var isOn: Bool { partitions > 0 }

    static let none = StreamsOptions()

    private init() {}

    init(seed: UInt64, nodes: Int) {
        var random = SeededGenerator(seed: seed, subsystem: "streams")
        partitions = random.between(1...3)
        replicas = nodes == 1 ? 1 : random.pick([min(nodes, 3), min(nodes, 3), nodes])
        producers = random.between(1...2)
        transactionalProducers = random.pick([0, 2, 2, 3])
        readers = random.between(1...3)
        members = random.pick([0, 2, 3])
        clientPause = random.pick([5_000_000, 20_000_000, 60_000_000])
        batches = 150
        transactions = 25
        segments.segmentBytes = random.pick([500, 5_000, segments.segmentBytes])
        segments.restBytesMax = random.pick([0, segments.restBytesMax])
        var growth = SeededGenerator(seed: seed, subsystem: "streams' growth")
        partitionsMax = partitions + growth.pick([0, 0, 1, 3])
        var members = SeededGenerator(seed: seed, subsystem: "streams' consumers")
        consumers = members.pick([0, 2, 3])
        var haste = SeededGenerator(seed: seed, subsystem: "streams' haste")
        hastyProducers = haste.pick([0, 1])
        var nearness = SeededGenerator(seed: seed, subsystem: "streams' near readers")
        nearPermille = nearness.pick([0, 300])
        var logins = SeededGenerator(seed: seed, subsystem: "SASL")
        requiresLogin = logins.happens(permille: 200)
        var chance = SeededGenerator(seed: seed, subsystem: "whether streams have keys")
        if chance.happens(permille: 500) { addKeys(seed: seed) }
    }

    /// The topic is compacted.
    mutating func addKeys(seed: UInt64) {
        var random = SeededGenerator(seed: seed, subsystem: "streams' keys")
        keys = random.pick([2, 5, 20])
        compaction.dirtyPerMille = random.pick([0, 500])
        compaction.tombstoneMilliseconds = random.pick([0, 500, 3_000, 60_000])
        segments.bytesCompactedAtOnce = random.pick([1, 1_000, segments.bytesCompactedAtOnce])
    }

    /// How many nodes may be lost for good: every group needs a majority of its own.
    func lossesMax(of nodes: Int) -> Int {
        (min(nodes, isOn ? replicasMin : ControlVoters.countDefault) - 1) / 2
    }
}

extension SimulationOptions {
    /// The clients of keyspaces make room, so that such a run costs little more than another.
    mutating func addStreams() {
        streams = StreamsOptions(seed: seed, nodes: nodes)
        clients = min(clients, 2)
        watchers = 1
        var random = SeededGenerator(seed: seed, subsystem: "streams' memory")
        shard.recordMemoryBytes = random.pick([4_000, 40_000, shard.recordMemoryBytes])
        shard.groupsDeletedTogether = random.pick([1, shard.groupsDeletedTogether])
        // Here most of what is applied are no records, and would age every snapshot before the next flush.
        shard.snapshotAgeInRecordMemories = random.pick([200, shard.snapshotAgeInRecordMemories])
        if random.happens(permille: 750) { addReferences() }
        // Days that pass at once end everything that a coordinator or a partition remembers.
        faults.removeAll { $0 == .clockLeaps }
        var chance = SeededGenerator(seed: seed, subsystem: "whether partitions move")
        if chance.happens(permille: 400) { addMoves() }
        var haste = SeededGenerator(seed: seed, subsystem: "whether partitions move all the time")
        if haste.happens(permille: 150) {
            moveAllTheTime(every: haste.pick([40_000_000, 100_000_000]))
        }
    }

    /// Segments refer to the journal for all batches, or for the longer ones.
    mutating func addReferences() {
        var random = SeededGenerator(seed: seed, subsystem: "streams' references")
        shard.referencedBytesMin = 1
        streams.extents.payloadBytesMin = random.pick([1, 1, 110, 130])
        streams.extents.percentMin = random.pick([0, 0, 0, 10])
        streams.extents.referencesMax = random.pick([30, .max, .max, .max])
        streams.extents.blockBytes = random.pick([1, 1, 512])
        if random.happens(permille: 750) { streams.segments.restBytesMax = 0 }
        streams.extents.holesAtOnce = random.pick([1, 3, 64])
        // Only the scrubber finds the records that were lost with a journal file.
        shard.scrubBytesPerSecond = max(shard.scrubBytesPerSecond, 100_000)
    }

    /// A short run of three nodes, in which partitions are often back before they have quite gone.
    mutating func moveAllTheTime(every nanoseconds: UInt64) {
        nodes = 3
        founders = 3
        clients = 1
        faultSeconds = 8
        streams.partitions = 3
        streams.partitionsMax = 3
        streams.replicas = 3
        streams.movePause = nanoseconds
        allowOnlyReplicas()
    }

    /// Partitions go from node to node.
    private mutating func addMoves() {
        guard nodes > 1 else { return }
        var random = SeededGenerator(seed: seed, subsystem: "streams' moves")
        streams.movePause = random.pick([300_000_000, 1_000_000_000, 4_000_000_000])
        if nodes == 3 || random.pick([true, false]) { allowOnlyReplicas() }
    }

    /// A move may leave a partition on one node, where nobody could repair it.
    private mutating func allowOnlyReplicas() {
        streams.replicasMin = 1
        faults.removeAll { $0 == .bitRot }
    }
}
