internal import Bytes
internal import Controller
internal import Coordinators
public import Environment
public import Groups
internal import KafkaWire
public import Model
internal import Streams

// KafkaFront: Kafka's protocol for clients, on one shard.
//
// Connections are NIO handlers on the shard's event loop. A request goes without a hop, a task or a
// promise from the socket's buffer to the shard:
//
//     channelRead → RequestFrames: one request, an array of its own → decoded in place
//       → a batch of records: checked, copied once behind its command's header → shard.propose
//     … turn, sync, majority, turn …
//     driver → deliver(completions, advanced) → the call → ReplyQueue → one flush
//
//   KafkaConnection       one connection: NIO's side, requests in and answers out in order
//   KafkaFront+Requests   from a request's head to who serves it
//   +Versions +Metadata   what is answered from what the node knows
//   EarlyQuestion         who asks before the cluster knows it, and waits for that
//   +ClusterAdmin         what administrators' tools ask about all of it
//   +Topics +Configs      changes of the cluster's metadata
//   +BrokerConfigs        what nodes have been told
//   +Produce              records in
//   +Fetch +FetchSessions records out, and who waits for more
//   +Leaders              who else can serve a client
//   +Offsets              where logs begin and end, and producers' numbers
//   +Groups               consumers' groups and their offsets
//   +Consumers            groups whose assignments are made here
//   +Transactions         producers' transactions, as their clients see them
//   Decision +Notes       and among the nodes that lead their parts
//   +Moves +Elections     where partitions are, and who leads them
//   Login/                who a client is
//   +Users                who may log in
//   TopicSettings         what a topic's settings mean
//   ClusterSettings       cluster-wide defaults
//
// The front keeps nothing that must last. What it holds per call is in `Limits`.

/// The Kafka API of one shard; its connections, and the answers for them.
///
/// Not `Sendable`: it lives on the shard's event loop with all its connections.
public final class KafkaFront {
    let shard: Shard
    let node: NodeID
    let cluster: ClusterID
    let random: any RandomSource
    private let wallClock: any WallClock
    let settings: KafkaFrontSettings
    let workers: any Workers

    /// Threads that validate compressed batches.
    ///
    /// Producers wait for them, so they run no other jobs.
    let codecWorkers: any Workers

    /// Asks the driver for a turn of the shard; set before the first connection.
    public var requestTurn: () -> Void = {}

    var counters = KafkaCounters()

    /// Held by all connections of requests that are not whole.
    var gatheredBytes = 0

    /// Held for all connections of answers that their clients have not taken.
    var unsentBytes = 0
    var unsentBytesMax = Limits.unsentBytesOfAllMax

    /// Of both.
    var heldBytesMax = Limits.heldBytesOfAllMax

    /// Of records, as of the last look; what was taken since is added.
    var heldRecordBytes = 0

    /// Each is of a connection's requests under way.
    var earlyQuestions: [EarlyQuestion] = []

    var retention = RetentionSchedule()
    var endpointRecovery = EndpointRecovery()

    private(set) var now = Instant.zero
    private(set) var isStopped = false

    /// As of `indexedVersion` of the cluster's metadata.
    private(set) var topics = TopicIndex()
    private(set) var brokers = BrokerIndex()
    private(set) var clusterSettings = ClusterSettings()
    private var indexedVersion: UInt64?

    /// The topics for coordinators, as of `catalogVersion` of the cluster's metadata.
    var catalog = TopicCatalog(version: 0, [])
    var catalogVersion: UInt64?

    /// What is under way, by connection and request.
    var calls: [CallKey: PendingCall] = [:]

    /// Who waits for records, by the partition's group.
    var waitingFetches = WaitingFetches()

    /// What consumers read, so that they need not say it again.
    var fetchSessions = FetchSessions()

    /// The coordinators that this node leads.
    var desk = CoordinatorDesk()
    var transactions = TransactionDesk()

    /// What other nodes were asked.
    var questions: OpenQuestions

    /// Batches whose transaction does not know of their partition yet.
    var gate = TransactionGate()

    /// Batches that wait for decompression and validation.
    var validations = ValidationQueue()

    /// Who waits for partitions to be led by others.
    var elections: [PendingElections] = []

    var loginFailures = LoginFailures()

    /// Those of whom no connection's user is missing.
    var knownUsers = UserTable()

    private var connections: [KafkaConnection?] = []

    /// How many connections there have been, and one.
    private(set) var nextConnection: UInt64 = 1

    /// By number: the first request of the next connection, above all of those before, whose outcomes
    /// may still come.
    private var firstRequests: [UInt64] = []
    private var freeNumbers: [UInt32] = []
    private var unflushed: [KafkaConnection] = []

    public init(
        shard: Shard,
        cluster: ClusterID,
        random: any RandomSource,
        wallClock: any WallClock,
        settings: KafkaFrontSettings,
        workers: any Workers,
        codecWorkers: (any Workers)? = nil
    ) {
        self.shard = shard
        node = shard.node
        self.cluster = cluster
        self.random = random
        self.wallClock = wallClock
        questions = OpenQuestions(boots: shard.boots)
        self.settings = settings
        self.workers = workers
        self.codecWorkers = codecWorkers ?? workers
    }

    public var connectionCount: Int { connections.count - freeNumbers.count }

    /// Milliseconds since 1970.
    var wallTime: Int64 { wallClock.milliseconds }

    /// The outcomes of a turn: every answer is written, then each connection flushed once.
    public func deliver(_ completions: [Completion], advanced: [GroupID]) {
        for completion in completions { complete(completion) }
        wakeFetches(of: advanced)
        flushAll()
    }

    /// Time passes: fetches that found too little are answered with what there is.
    public func advance(to now: Instant) {
        self.now = max(self.now, now)
        answerEarlyQuestions()
        answerOverdueFetches()
        passTimeForCoordinators()
        passTimeForQuestions()
        requestLostEndpoints()
        passTimeForDecisions()
        passTimeForConsultations()
        passTimeForRetention()
        startValidations()
        passTimeForElections()
        passTimeForLogins()
        for case let connection? in connections { connection.passTime() }
        passTimeForSlowReaders()
        flushAll()
    }

    /// No new requests; connections close once what is under way is answered.
    public func stop() {
        guard !isStopped else { return }
        isStopped = true
        answerAllFetches()
        for case let connection? in connections { connection.leave() }
        flushAll()
    }

    /// Topics and brokers, brought up to date if the metadata has changed.
    func refreshIndexes() {
        let version = shard.metadataVersion
        guard version != indexedVersion, let image = shard.metadata else { return }
        indexedVersion = version
        let former = topics
        clusterSettings = ClusterSettings(image.clusterSettings)
        topics = TopicIndex(Array(image.topics), defaults: clusterSettings.topicDefaults)
        brokers = BrokerIndex(image.nodes)
        forgetOffsets(of: topics.gone(since: former))
    }

    func flushAll() {
        // To flush may take up a request that waited, whose answer then needs a flush of its own.
        while !unflushed.isEmpty {
            let connections = unflushed
            unflushed.removeAll(keepingCapacity: true)
            for connection in connections { connection.flush() }
        }
    }
}

/// What connections ask of their front.
extension KafkaFront {
    /// Its number, and that of its first request.
    func add(_ connection: KafkaConnection) -> (number: UInt32, firstRequest: UInt64)? {
        guard !isStopped else { return nil }
        connection.order = nextConnection
        nextConnection += 1
        if let number = freeNumbers.popLast() {
            connections[Int(number)] = connection
            return (number, firstRequests[Int(number)])
        }
        guard connections.count < Limits.connectionsMax else { return nil }
        connections.append(connection)
        firstRequests.append(0)
        return (UInt32(connections.count - 1), 0)
    }

    /// What it waits for is forgotten: the number may be another's soon.
    func remove(_ number: UInt32) {
        guard let connection = connections[Int(number)] else { return }
        for request in connection.replies.openRequests {
            end(CallKey(connection: number, request: request))
        }
        connections[Int(number)] = nil
        firstRequests[Int(number)] = connection.replies.nextRequest
        freeNumbers.append(number)
    }

    var openConnections: [KafkaConnection] { connections.compactMap { $0 } }

    func connection(_ number: UInt32) -> KafkaConnection? {
        Int(number) < connections.count ? connections[Int(number)] : nil
    }

    /// The name of the listener that received a request.
    func listenerName(of call: Call) -> String {
        connection(call.key.connection)?.listener.name ?? KafkaEndpoint.defaultName
    }

    /// To be flushed at the end of the delivery, if one is under way.
    func noteUnflushed(_ connection: KafkaConnection) { unflushed.append(connection) }
}
