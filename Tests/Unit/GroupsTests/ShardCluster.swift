import MartletController
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletPeerWire
import MartletRaftCore
import MartletStorage
import MartletStreams

/// Shards that talk to each other at once and whose journals are always durable, unless told
/// otherwise.
///
/// Time passes in ticks.
final class ShardCluster {
    final class Member {
        let shard: Shard
        var effects = ShardEffects()
        var completions: [Completion] = []
        var streamCompletions: [Completion] = []
        var facts: [ShardEvent] = []
        var snapshotJobs: [SnapshotJob] = []

        /// The blocks of its sleep file.
        var sleepReports: [SleepReport] = []

        /// What went to the journal, and for which groups it was to let files go.
        var appended: [JournalBatch] = []
        var released: [GroupID] = []

        /// How often it was told that groups are no more.
        var drops = 0

        /// How often cold data was to be read again; nobody does.
        var scrubSteps = 0
        var isCutOff = false

        /// Neither runs nor receives anything.
        var isDown = false
        var isDiskFull = false

        /// Its journal's jobs do not end before `finishAppend`.
        var isDiskHanging = false

        /// Whether its shard has stopped, and has said why.
        var hasEnded = false

        /// In how many ticks it gets to see the clock once.
        var pace = 1

        /// Hears nobody; or nobody hears it.
        var isDeaf = false
        var isMute = false

        /// Does not hear these nodes.
        var isDeafTo: Set<NodeID> = []

        /// Decides which items of the frames for this member are lost.
        var losesItem: ((PeerItem) -> Bool)?

        /// Called once, as soon as this member hears of a leader, before its next turn.
        var onLeader: (() -> Void)?

        /// Every frame that this member has sent, for replays.
        var sent: [OutgoingFrame] = []

        /// The journal's last batch.
        var batch: UInt64

        init(_ shard: Shard) {
            self.shard = shard
            batch = shard.watermark.batch
        }

        func filter(_ frame: ByteSlice, from source: NodeID) -> ByteSlice {
            guard let losesItem, var reader = try? PeerFrameReader(frame) else { return frame }
            var writer = PeerFrameWriter(source: source)
            while let item = try? reader.next() { if !losesItem(item) { writer.append(item) } }
            return writer.finish().joined
        }

        /// What a start would find of `appended`, where no snapshot was taken.
        var logged: [RecoveredGroup] {
            var groups: [GroupID: RecoveredGroup] = [:]
            for batch in appended {
                for state in batch.states {
                    groups[state.group, default: RecoveredGroup(group: state.group)].state =
                        state.state
                }
                for entry in batch.entries {
                    var group = groups[entry.group] ?? RecoveredGroup(group: entry.group)
                    group.entries = group.entries.filter { $0.index < entry.index } + [entry]
                    groups[entry.group] = group
                }
            }
            return groups.values.sorted { $0.group < $1.group }
        }
    }

    let nodes: [NodeID]

    /// Indexed by node number minus one, then by shard.
    private(set) var shards: [[Member]] = []

    /// Each node's home shard.
    var members: [Member] { shards.map { $0[0] } }

    private var now = Instant(1_000_000_000)
    private var ticks = 0
    private let settings: ShardSettings
    private let seeds: [GroupSeed]

    /// Groups without anything in them, unless `seeds` has others.
    ///
    /// `spares` more nodes belong to nothing until they are added. Of the groups in `damaged` every disk has lost all.
    /// The nodes in `older` are of the first version.
    init(
        nodes count: UInt64,
        spares: UInt64 = 0,
        settings: ShardSettings = ShardSettings(),
        seeds given: [GroupSeed] = [],
        damaged: [GroupID] = [],
        held: HeldReplicas = HeldReplicas(),
        watermarks: [DiskWatermark] = [],
        older: [UInt64] = [],
        timings: [UInt64: RaftTiming] = [:]
    ) {
        let nodes = (1...count + spares).map { NodeID($0) }
        self.nodes = nodes
        self.settings = settings
        let configuration = GroupConfiguration(voters: (1...count).map { ReplicaID($0) })
        let seeds = given.isEmpty ? GroupSeed.ofNewCluster(configuration) : given
        self.seeds = seeds
        shards = nodes.map { node in
            var settings = settings
            if older.contains(node.number) { settings.level = .previousRelease }
            if let timing = timings[node.number] { settings.apply(timing) }
            let home = Member(
                Shard(
                    node: node,
                    peers: nodes,
                    boots: 1,
                    settings: settings,
                    recovered: seeds.map { seed in
                        var seed = seed
                        if node.number > count { seed.configuration = .unknown }
                        return damaged.contains(seed.id)
                            ? Self.lost(seed) : RecoveredReplica(new: seed)
                    },
                    held: held,
                    watermark: watermarks.isEmpty ? .unknown : watermarks[Int(node.number) - 1],
                    seed: node.number
                )
            )
            return [home]
        }
        for member in members { member.shard.advance(to: now) }
    }

    private static func lost(_ seed: GroupSeed) -> RecoveredReplica {
        let lost = [RecoveredGroup(lost: seed.id)]
        guard let found = try? Recovery.replicas(of: [seed], journal: lost, snapshots: []),
            let replica = found.first
        else { preconditionFailure("a group with peers is recovered, damaged or not") }
        return replica
    }

    /// Starts a node anew, with nothing of its groups, and says what disk it has.
    ///
    /// Those in `damaged` it knows as lost.
    func restart(
        _ number: UInt64,
        watermark: DiskWatermark,
        damaged: [GroupID] = [],
        held: HeldReplicas = HeldReplicas()
    ) {
        let recovered = seeds.map {
            damaged.contains($0.id) ? Self.lost($0) : RecoveredReplica(new: $0)
        }
        start(number, recovered, held: held, watermark: watermark)
    }

    /// Starts a node anew with what it has given to its journal, but of the groups in `forgotten`.
    func reboot(_ number: UInt64, without forgotten: [GroupID] = []) throws {
        let journal = self[number].logged.filter { !forgotten.contains($0.group) }
        var (file, found) = (ByteWriter(), LoadedSnapshots())
        for report in self[number].sleepReports { file.slice(report.encoded) }
        found.sleepRecords = SleepReport.replay(file.slice)
        start(
            number,
            try Recovery.replicas(of: seeds, journal: journal, snapshots: []),
            held: HeldReplicas(besides: seeds, journal: journal, snapshots: found),
            watermark: .unknown
        )
    }

    private func start(
        _ number: UInt64,
        _ recovered: [RecoveredReplica],
        held: HeldReplicas,
        watermark: DiskWatermark
    ) {
        let old = self[number].shard
        let shard = Shard(
            node: NodeID(number),
            peers: nodes,
            boots: old.boots + 1,
            settings: settings,
            recovered: recovered,
            held: held,
            watermark: watermark,
            seed: number + 1_000 * (old.boots + 1)
        )
        shards[Int(number) - 1] = [Member(shard)]
        shard.advance(to: now)
    }

    /// Starts a node anew with empty groups, and with one shard for each journal's last batch.
    func restart(_ number: UInt64, batches: [UInt64]) {
        let map = ShardMap(count: batches.count)
        let resources = NodeResources(settings, shardCount: map.count)
        let boots = self[number].shard.boots + 1
        shards[Int(number) - 1] = zip(map.shards, batches).map { id, batch in
            Member(
                Shard(
                    node: NodeID(number),
                    peers: nodes,
                    boots: boots,
                    settings: settings,
                    recovered: id == .home ? seeds.map(RecoveredReplica.init(new:)) : [],
                    watermark: DiskWatermark(incarnation: Incarnation(number), batch: batch),
                    seed: number + 1_000 * boots,
                    id: id,
                    map: map,
                    resources: resources
                )
            )
        }
    }

    func stop(_ number: UInt64) {
        for member in shards[Int(number) - 1] { member.isDown = true }
    }

    subscript(_ number: UInt64, shard: Int = 0) -> Member { shards[Int(number) - 1][shard] }

    func owner(of group: GroupID, on node: UInt64) -> Member {
        self[node, self[node].shard.owner(of: group).number]
    }

    /// Turns and deliveries until nothing moves.
    func settle() {
        var isMoving = true
        while isMoving {
            isMoving = false
            for member in shards.joined()
            where member.shard.hasWork && !member.isDown && !member.hasEnded {
                isMoving = true
                member.shard.turn(into: &member.effects)
                carryOut(member, member.shard.node)
                member.hasEnded = member.shard.isStopped
            }
        }
    }

    private func carryOut(_ member: Member, _ node: NodeID) {
        member.completions += member.effects.completions
        member.streamCompletions += member.effects.streamCompletions
        member.facts += member.effects.events
        for job in member.effects.snapshotJobs {
            switch job {
            case .scrub: member.scrubSteps += 1
            case .saveSleep where member.isDiskFull:
                member.shard.completed(.sleepSaved(failure: "full"))
            case .saveSleep(let report):
                member.sleepReports = (report.isComplete ? [] : member.sleepReports) + [report]
                member.shard.completed(.sleepSaved(failure: nil))
            default: member.snapshotJobs.append(job)
            }
        }
        let frames = member.effects.frames
        let jobs = member.effects.journalJobs
        member.sent += frames
        for (target, message) in member.effects.shardMessages {
            self[node.number, target.number].shard.receive(message, from: member.shard.id)
        }
        for job in jobs {
            if case .listColdFiles = job { member.shard.completed(.coldFiles([])) }
            if case .release(let group, _) = job { member.released.append(group) }
            if case .drop(let groups) = job {
                member.drops += 1
                member.shard.completed(.groupsDropped(groups.map(\.group)))
            }
            guard case .append(let batch) = job, !member.isDiskHanging else { continue }
            member.appended.append(batch)
            guard !member.isDiskFull else {
                member.shard.completed(.full("journal"))
                continue
            }
            member.batch += 1
            member.shard.completed(.appended(upTo: member.batch))
        }
        guard !member.isCutOff, !member.isMute else { return }
        for frame in frames {
            let target = self[frame.target.number]
            guard !target.isDown, !target.isCutOff, !target.isDeaf, !target.isDeafTo.contains(node)
            else {
                continue
            }
            target.shard.receive(target.filter(frame.bytes.joined, from: node), from: node)
            if let body = target.onLeader, target.shard.status(.defaultKeyspace)?.leader != nil {
                target.onLeader = nil
                body()
            }
        }
    }

    /// The append that hangs on a node's disk is durable after all.
    func finishAppend(at node: UInt64) {
        self[node].batch += 1
        self[node].shard.completed(.appended(upTo: self[node].batch))
    }

    func tick(_ count: Int = 1) {
        for _ in 0..<count {
            now = now + settings.tickNanoseconds
            ticks += 1
            for member in shards.joined() where !member.isDown && ticks % member.pace == 0 {
                member.shard.advance(to: now)
            }
            settle()
        }
    }

    /// Ticks until a connected node leads the keyspace; its number.
    func electLeader() -> UInt64 {
        for _ in 0..<200 {
            tick()
            for member in members where !member.isCutOff {
                if member.shard.status(.defaultKeyspace)?.isLeader == true {
                    return member.shard.node.number
                }
            }
        }
        preconditionFailure("no leader after 200 ticks")
    }

    /// Founds the cluster, and has a node create the topic `orders` with one partition.
    func createTopic(partitions: Int = 1, replicas: Int, at node: UInt64) {
        let leader = electLeader()
        let members = nodes.map {
            MemberRecord(id: $0, peerURLs: ["http://127.0.0.1:\(2380 + $0.number)"])
        }
        self[leader].shard.propose(.membersFounded(members))
        tick(5)
        let topic = TopicCreation(
            name: "orders",
            id: TopicID(high: 1, low: 1),
            partitionCount: partitions,
            replicationFactor: replicas
        )
        self[node].shard.propose(.topicCreated(topic))
        tick(30)
    }

    /// The snapshots that a node has begun are durable, and name no segments; its other jobs are forgotten.
    func finishSaves(at node: UInt64) {
        let jobs = self[node].snapshotJobs
        self[node].snapshotJobs = []
        for case .save(let group, let mark, _) in jobs {
            self[node].shard.completed(.snapshotSaved(group, mark, byteCount: 100))
        }
        settle()
    }

    /// So many batches of one record of 500 bytes.
    func produce(_ count: Int, to partition: GroupID, at node: UInt64) {
        var builder = BatchBuilder()
        let value = ByteSlice([UInt8](repeating: 7, count: 500))
        builder.add(key: nil, value: value, timestamp: 1_000)
        for request in 0..<count {
            let waiter = Waiter.ofStreams(1, request: UInt64(request))
            self[node].shard.propose(.append, body: builder.batch, to: partition, for: waiter)
        }
        settle()
    }

    func follower(of leader: UInt64) -> UInt64 {
        nodes.map(\.number).first { $0 != leader && !self[$0].isCutOff } ?? leader
    }

    func put(
        _ key: ByteSlice,
        _ value: ByteSlice,
        lease: Int64 = 0,
        at node: UInt64,
        as request: UInt64
    ) {
        var writer = ByteWriter()
        PutRequest(key: key, value: value, lease: lease).encode(into: &writer)
        self[node].shard.propose(
            .put,
            body: writer.slice,
            to: .defaultKeyspace,
            for: Waiter(client: 1, request: request)
        )
    }

    func grant(_ lease: Int64, ttl: Int64, at node: UInt64, as request: UInt64) {
        var writer = ByteWriter()
        LeaseGrantRequest(ttl: ttl, id: lease).encode(into: &writer)
        self[node].shard.propose(
            .leaseGrant,
            body: writer.slice,
            to: .defaultKeyspace,
            for: Waiter(client: 1, request: request)
        )
    }

    /// What request was answered, as words; nil if it was not.
    func answer(at node: UInt64, to request: UInt64) -> String? {
        let found = self[node].completions.last { $0.waiter.request == request }
        guard let found else { return nil }
        return switch found.result {
        case .applied(.success(.put(let response))): "revision \(response.header?.revision ?? -1)"
        case .applied(.success): "ok"
        case .metadataChanged(let delta): "\(delta)"
        case .applied(.failure(let error)): "\(error)"
        case .readable: "readable"
        case .leadershipTransferred: "leadershipTransferred"
        case .streams(let outcome): "\(outcome)"
        case .custom(let value): "\(value)"
        case .refused(let refusal): "\(refusal)"
        }
    }

    func value(of key: ByteSlice, at node: UInt64) -> ByteSlice? {
        guard let keyspace = self[node].shard.keyspace(.defaultKeyspace)?.keyspace else {
            return nil
        }
        return try? keyspace.range(RangeRequest(key: key)).kvs.first?.value
    }
}
