import Foundation
import MartletBytes
import MartletController
import MartletCoordinators
import MartletJournal
import MartletModel
import MartletRaftCore
import MartletSystemEnvironment
import Testing

@testable import MartletGroups

/// Node 1 of five survives, with a journal on a real disk in which nothing is known to be committed.
@Suite final class ForcedRecoveryTests {
    private let root = FileManager.default.temporaryDirectory.path + "/forced-\(UUID())"
    private let nodes = (1...5).map { NodeID($0) }
    private let alone = GroupConfiguration(voters: [ReplicaID(1)])
    private var controller = Controller()
    private var lastIndexes: [GroupID: UInt64] = [:]

    private var seeds: [GroupSeed] {
        GroupSeed.ofNewCluster(GroupConfiguration(voters: nodes.map { ReplicaID($0.number) }))
    }

    private var partitions: [GroupID] {
        controller.image.topic(named: "orders")?.partitions.map(\.group) ?? []
    }

    /// Partitions 0 and 1 are on the survivor, and partition 2 is not.
    init() throws {
        try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
        let members = nodes.map { MemberRecord(id: $0, peerURLs: ["http://node\($0):2380"]) }
        try log(.membersFounded(members))
        let topic = TopicCreation(
            name: "orders",
            id: TopicID(high: 1, low: 1),
            partitionCount: 3,
            replicationFactor: 3,
            placement: [Array(nodes[0..<3]), Array(nodes[0..<3]), Array(nodes[2..<5])]
        )
        try log(.topicCreated(topic))
        for group in [.defaultKeyspace, partitions[0], partitions[1]] {
            for _ in 0..<3 { try log(.append, "data", in: group) }
        }
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    private func open() throws -> (journal: Journal<SystemDisk>, recovered: [RecoveredGroup]) {
        try Journal.open(on: SystemDisk(root: root), in: "journal", settings: JournalSettings())
    }

    private func write(_ batch: JournalBatch) throws {
        let journal = try open().journal
        try journal.append(batch)
        try journal.sync()
    }

    private func log(_ record: ClusterRecord) throws {
        _ = controller.apply(record)
        try log(record.command.kind, record.command.body, in: .control)
    }

    private func log(_ kind: CommandKind, _ body: ByteSlice, in group: GroupID) throws {
        lastIndexes[group, default: 0] += 1
        let header = CommandHeader(kind: kind, origin: nodes[1], sequence: 1, time: .zero)
        var batch = JournalBatch()
        let state = JournalState(term: Term(2), votedFor: 2, commitIndex: .zero)
        batch.states = [JournalGroupState(group: group, state: state)]
        batch.entries = [
            JournalEntry(
                group: group,
                index: LogIndex(lastIndexes[group] ?? 0),
                term: Term(2),
                kind: Entry.Kind.command.rawValue,
                payload: body.withUnsafeBytes(header.payload)
            )
        ]
        try write(batch)
    }

    private func plan(_ scope: ForcedRecovery.Scope) throws -> ForcedRecovery {
        let groups = try open().recovered
        return try ForcedRecovery(
            scope,
            on: nodes[0],
            seeded: try Recovery.replicas(of: seeds, journal: groups, snapshots: []),
            held: [HeldReplicas(besides: seeds, journal: groups, snapshots: LoadedSnapshots())],
            map: .single
        )
    }

    /// Returns the outcomes by name, after checking that nothing is left to do.
    @discardableResult
    private func force(
        _ scope: ForcedRecovery.Scope = .cluster(recreatesLostPartitions: false)
    ) throws -> [String: RecoveryReport.Outcome] {
        let recovery = try plan(scope)
        try JournalThread(try open().journal).apply(recovery.rewrites[0])
        #expect(try plan(scope).rewrites[0].batches.isEmpty)
        return Dictionary(
            uniqueKeysWithValues: recovery.report.groups.map { ($0.name, $0.outcome) }
        )
    }

    private func replica(_ group: GroupID) throws -> RecoveredReplica {
        let seed = GroupSeed(id: group, source: .empty(.partition), configuration: .unknown)
        return try Recovery.replicas(of: [seed], journal: try open().recovered, snapshots: [])[0]
    }

    private func recoveredImage() throws -> MetadataImage {
        var controller = Controller()
        for (kind, body) in try replica(.control).commands {
            _ = controller.apply(try ClusterRecord(kind, decoding: body))
        }
        return controller.image
    }

    @Test func everyTailIsKeptAndCommittedInALaterTerm() throws {
        let outcomes = try force()
        #expect(outcomes["partition orders/0"] == .recovered)
        for group in [.defaultKeyspace, partitions[0], partitions[1]] {
            let replica = try replica(group)
            #expect(replica.commands.count == 3)
            #expect(replica.latestConfiguration == alone)
            #expect(replica.restored.hardState.commitIndex == LogIndex(4))
            #expect(replica.lastTerm == Term(2 + ShardRewrite.termGap))
        }
        let image = try recoveredImage()
        #expect(image.members.map(\.id) == [nodes[0]])
        #expect(image.placedGroups.allSatisfy { $0.replicas == [nodes[0]] })
    }

    @Test func aLostPartitionIsRecreatedOnlyOnRequest() throws {
        #expect(try force(.lostPartitions).isEmpty)
        #expect(try force()["partition orders/2"] == .lost)
        #expect(try replica(partitions[2]).lastIndex == .zero)
        #expect(try force(.lostPartitions) == ["partition orders/2": .recreated])
        #expect(try replica(partitions[2]).isAlone(on: nodes[0]))
    }

    @Test func aDamagedReplicaKeepsWhatItHas() throws {
        var batch = JournalBatch()
        batch.standings = [JournalStanding(group: partitions[0], isWhole: false)]
        // The journal names a snapshot that is missing.
        batch.marks = [JournalMark(group: partitions[1], index: LogIndex(9), term: Term(2))]
        try write(batch)
        let outcomes = try force()
        #expect(outcomes["partition orders/0"] == .incomplete)
        #expect(try replica(partitions[0]).isAlone(on: nodes[0]))
        #expect(try replica(partitions[0]).commands.count == 3)
        #expect(outcomes["partition orders/1"] == .lost)
    }

    @Test func anArrivingReplicaIsIncomplete() throws {
        try log(.partitionMoved(topic: "orders", partition: 2, to: Array(nodes[0..<3])))
        try log(.append, "data", in: partitions[2])
        #expect(try force()["partition orders/2"] == .incomplete)
    }

    @Test func aReplicaThatWasGivenAwayIsNotMistakenForData() throws {
        #expect(try open().journal.drop([DroppedGroup(partitions[0], in: 2)]))
        let outcomes = try force(.cluster(recreatesLostPartitions: true))
        #expect(outcomes["partition orders/0"] == .recreated)
        #expect(try replica(partitions[0]).isAlone(on: nodes[0]))
        #expect(try replica(partitions[0]).commands.isEmpty)
    }

    @Test func coordinatorsComeOnlineAndReuseNoProducerID() throws {
        try log(.coordinatorsFounded)
        let coordinators = controller.image.coordinators
        let held = try #require(coordinators.first { $0.replicas.contains(nodes[0]) }).group
        let lost = try #require(coordinators.first { !$0.replicas.contains(nodes[0]) }).group
        try log(.coordinate, CoordinatorCommand.takeProducers(count: 1_000).bytes, in: held)
        let outcomes = try force()
        #expect(outcomes["coordinator \(held)"] == .recovered)
        #expect(outcomes["coordinator \(lost)"] == .recreated)
        for coordinator in coordinators {
            let replica = try replica(coordinator.group)
            var state = CoordinatorState()
            for (_, body) in replica.commands {
                state.apply(try CoordinatorCommand(decoding: body), at: .zero)
            }
            #expect(replica.isAlone(on: nodes[0]))
            #expect(state.producersTaken == 4 * ForcedRecovery.producerIDsPerRemoval)
        }
    }

    @Test func aGroupThatTheMetadataHasForgottenIsDiscarded() throws {
        let group = GroupID(controller.image.lastGroup.number + 1)
        try log(.append, "data", in: group)
        #expect(try force()["group \(group)"] == .discarded)
        #expect(try open().recovered.first { $0.group == group }?.isDropped == true)
    }

    @Test func aKeyspaceOnOtherNodesIsLostAndADrainedSurvivorIsUndrained() throws {
        for node in nodes { try log(.nodeLocated(node, region: node == nodes[0] ? "a" : "b")) }
        try log(.placedKeyspaceCreated("tenant", PlacementPolicy(replicas: 3, regions: ["b"])))
        try log(.memberDrained(nodes[0], true))
        #expect(try force(.cluster(recreatesLostPartitions: true))["keyspace tenant"] == .lost)
        let image = try recoveredImage()
        #expect(!image.isDrained(nodes[0]))
        #expect(image.placedGroups.allSatisfy { $0.replicas == [nodes[0]] })
    }

    @Test func aLeavingSurvivorStays() throws {
        try log(.memberRemoval(nodes[0], .begin))
        try force()
        let image = try recoveredImage()
        #expect(image.stayingVoters == [nodes[0]])
        #expect(image.placedGroups.allSatisfy { $0.replicas == [nodes[0]] })
    }

    @Test func aRemovedNodeCannotBeTheSurvivor() throws {
        try log(.memberRemoved(nodes[0]))
        #expect(throws: ForcedRecoveryError.notMember) { try force() }
    }

    @Test func aCommandOfANewerVersionIsNotSkipped() throws {
        try log(CommandKind(127), .empty, in: .control)
        #expect(throws: ForcedRecoveryError.newerVersion) { try force() }
    }
}
