import MartletController
import MartletEtcdWire
import MartletKeyspace
import MartletModel
import MartletRaftCore
import MartletStorage
import MartletStreams
import Testing

@testable import MartletGroups

/// Node 1 of five survives, with a journal on a real disk in which nothing is known to be committed.
@Suite final class ForcedRecoveryTests {
    private let own = SurvivorDisk(1)
    private let nodes = (1...5).map { NodeID($0) }
    private let alone = GroupConfiguration(voters: [ReplicaID(1)])
    private var controller = Controller()

    private var partitions: [GroupID] {
        controller.image.topic(named: "orders")?.partitions.map(\.group) ?? []
    }

    /// Partitions 0 and 1 are on the survivor, and partition 2 is not.
    init() throws {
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
            for _ in 0..<3 { try own.log(.append, "data", in: group) }
        }
    }

    private func log(_ record: ClusterRecord, on disk: SurvivorDisk? = nil) throws {
        _ = controller.apply(record)
        try (disk ?? own).log(record.command.kind, record.command.body, in: .control)
    }

    private func plan(
        _ scope: ForcedRecovery.Scope,
        from others: [SurvivorDisk]
    ) throws -> ForcedRecovery {
        try ForcedRecovery(scope, on: own.open(), from: others.map { try $0.open() }, at: 0)
    }

    /// Returns the outcomes by name, after checking that nothing is left to do.
    @discardableResult
    private func force(
        _ scope: ForcedRecovery.Scope = .cluster(recreatesLostPartitions: false),
        from others: [SurvivorDisk] = []
    ) async throws -> [String: RecoveryReport.Outcome] {
        let recovery = try plan(scope, from: others)
        let sources = Dictionary(uniqueKeysWithValues: others.map { ($0.node, $0) })
        try await RecoveryWriter(own: own, others: sources).write(recovery)
        let rest = try plan(scope, from: others)
        #expect(rest.takeovers.isEmpty && rest.control == nil)
        return Dictionary(
            uniqueKeysWithValues: recovery.report.groups.map { ($0.name, $0.outcome) }
        )
    }

    private func recoveredImage() throws -> MetadataImage {
        try own.replica(.control).replayedMetadata()
    }

    @Test func everyTailIsKeptAndCommittedInALaterTerm() async throws {
        #expect(try await force()["partition orders/0"] == .recovered)
        for group in [.defaultKeyspace, partitions[0], partitions[1]] {
            let replica = try own.replica(group)
            #expect(replica.commands.count == (group == .defaultKeyspace ? 0 : 3))
            #expect(replica.latestConfiguration == alone)
            #expect(replica.restored.hardState.commitIndex == LogIndex(4))
            #expect(replica.lastTerm == Term(2 + IdentifierGap.terms))
        }
        let image = try recoveredImage()
        #expect(image.members.map(\.id) == [nodes[0]])
        #expect(image.placedGroups.allSatisfy { $0.replicas == [nodes[0]] })
    }

    /// The recovery has at most this many storage jobs, and stops before each in turn.
    @Test(arguments: 0...24) func theBestCopiesAreMergedDespiteACrash(afterJobs: Int) async throws {
        let other = try SurvivorDisk(3, copying: own)
        try own.log(.append, "abandoned", in: partitions[0])
        try own.log(.append, "abandoned", in: partitions[0])
        try other.log(.append, "newer", in: partitions[0], term: 3)
        try own.log(.append, "own", in: partitions[1])
        try other.log(.append, "covered", in: partitions[2])
        try await other.snapshot(partitions[2], as: .empty(.partition))
        try other.log(.append, "only", in: partitions[2])
        try other.log(.put, PutRequest(key: "key", value: "value").encoded, in: .defaultKeyspace)
        try log(.keyspaceCreated("missed"), on: other)
        own.jobsLeft = afterJobs
        let first = try? await force(from: [other])
        #expect(first != nil || afterJobs < 24)
        own.jobsLeft = .max
        try await force(from: [other])

        let logs = try partitions.map { try own.replica($0).commands.map(\.body) }
        let shared: [ByteSlice] = ["data", "data", "data"]
        #expect(logs[0] == shared + ["newer"])
        #expect(logs[1] == shared + ["own"])
        #expect(logs[2] == ["only"])
        let keyspace = try #require(
            try own.replica(.defaultKeyspace).source.value as? KeyspaceReplica
        ).keyspace
        #expect(keyspace.keyCount == 1)
        #expect(keyspace.revision == Revision(2 + IdentifierClock.gapMin))
        let image = try recoveredImage()
        #expect(image.keyspace(named: "missed") != nil)
        let skipped = controller.image.lastGroup.number + IdentifierGap.groups
        #expect(image.coordinators.first?.group.number == skipped + 1)
        #expect(image.lastGroup == image.coordinators.last?.group)
        #expect(image.lastBroker.number == IdentifierGap.brokers)
    }

    @Test func aRebuiltClusterIsNotMergedWithItsPredecessor() async throws {
        let other = try SurvivorDisk(3, copying: own)
        try log(.identityAssigned("old"))
        try log(.identityAssigned("new"), on: other)
        await #expect(throws: ForcedRecoveryError.otherHistory("n3")) {
            try await force(from: [other])
        }
    }

    @Test func aLostPartitionIsRecreatedOnlyOnRequest() async throws {
        #expect(try await force(.lostPartitions).isEmpty)
        #expect(try await force()["partition orders/2"] == .lost)
        #expect(try own.replica(partitions[2]).lastIndex == .zero)
        #expect(try await force(.lostPartitions) == ["partition orders/2": .recreated])
        #expect(try own.replica(partitions[2]).isAlone(on: nodes[0]))
    }

    @Test func aDamagedReplicaKeepsWhatItHas() async throws {
        var batch = JournalBatch()
        batch.damageStatuses = [DamageStatus(group: partitions[0], isIntact: false)]
        // The journal names a snapshot that is missing.
        batch.markers = [SnapshotMarker(group: partitions[1], index: LogIndex(9), term: Term(2))]
        try own.write(batch)
        let outcomes = try await force()
        #expect(outcomes["partition orders/0"] == .incomplete)
        #expect(try own.replica(partitions[0]).isAlone(on: nodes[0]))
        #expect(try own.replica(partitions[0]).commands.count == 3)
        #expect(outcomes["partition orders/1"] == .lost)
    }

    @Test func anArrivingReplicaIsIncomplete() async throws {
        try log(.partitionMoved(topic: "orders", partition: 2, to: Array(nodes[0..<3])))
        try own.log(.append, "data", in: partitions[2])
        #expect(try await force()["partition orders/2"] == .incomplete)
    }

    @Test func aReplicaThatWasGivenAwayIsNotMistakenForData() async throws {
        #expect(try own.journal().journal.drop([DroppedGroup(partitions[0], in: 2)]))
        let outcomes = try await force(.cluster(recreatesLostPartitions: true))
        #expect(outcomes["partition orders/0"] == .recreated)
        #expect(try own.replica(partitions[0]).isAlone(on: nodes[0]))
        #expect(try own.replica(partitions[0]).commands.isEmpty)
    }

    @Test func coordinatorsComeOnlineAndReuseNoProducerID() async throws {
        try log(.coordinatorsFounded)
        let coordinators = controller.image.coordinators
        let held = try #require(coordinators.first { $0.replicas.contains(nodes[0]) }).group
        let lost = try #require(coordinators.first { !$0.replicas.contains(nodes[0]) }).group
        try own.log(.coordinate, CoordinatorCommand.takeProducers(count: 1_000).bytes, in: held)
        let outcomes = try await force()
        #expect(outcomes["coordinator \(held)"] == .recovered)
        #expect(outcomes["coordinator \(lost)"] == .recreated)
        for coordinator in coordinators {
            let replica = try own.replica(coordinator.group)
            let state = try #require(replica.source.value as? CoordinatorState)
            #expect(replica.isAlone(on: nodes[0]))
            #expect(state.producersTaken == 4 * IdentifierGap.producersPerRemoval)
        }
    }

    @Test(arguments: [Int64(0), 1 << 39])
    func recoveriesFromOneCopySkipToOtherProducerIDs(taken: Int64) {
        let now: Int64 = 1_800_000_000_000
        let gaps: [Int64] = [now, now + 5_000].map {
            IdentifierGap.producers(after: taken, removedMembers: 2, at: $0)
        }
        #expect(gaps[0] >= IdentifierGap.producersPerRemoval)
        #expect(gaps[1] - gaps[0] == 5_000)
        #expect(taken + gaps[1] < CoordinatorState.producerIDCount)
    }

    @Test func aGroupThatTheMetadataHasForgottenIsDiscarded() async throws {
        let group = GroupID(controller.image.lastGroup.number + 1)
        try own.log(.append, "data", in: group)
        #expect(try await force()["group \(group)"] == .discarded)
        #expect(try own.open().held[0].changeOfDrop(group) != nil)
    }

    @Test func aKeyspaceOnOtherNodesIsLostAndADrainedSurvivorIsUndrained() async throws {
        for node in nodes { try log(.nodeLocated(node, region: node == nodes[0] ? "a" : "b")) }
        try log(.placedKeyspaceCreated("tenant", PlacementPolicy(replicas: 3, regions: ["b"])))
        try log(.memberDrained(nodes[0], true))
        #expect(
            try await force(.cluster(recreatesLostPartitions: true))["keyspace tenant"] == .lost
        )
        let image = try recoveredImage()
        #expect(!image.isDrained(nodes[0]))
        #expect(image.placedGroups.allSatisfy { $0.replicas == [nodes[0]] })
    }

    @Test func aLeavingSurvivorStays() async throws {
        try log(.memberRemoval(nodes[0], .begin))
        try await force()
        let image = try recoveredImage()
        #expect(image.stayingVoters == [nodes[0]])
        #expect(image.placedGroups.allSatisfy { $0.replicas == [nodes[0]] })
    }

    @Test func aRemovedNodeCannotBeTheSurvivor() async throws {
        try log(.memberRemoved(nodes[0]))
        await #expect(throws: ForcedRecoveryError.notMember) { try await force() }
    }

    @Test func aCommandOfANewerVersionIsNotSkipped() async throws {
        try own.log(CommandKind(127), .empty, in: .control)
        await #expect(throws: ForcedRecoveryError.newerVersion) { try await force() }
    }
}
