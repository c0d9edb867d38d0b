import MartletController
import MartletModel
import MartletStreams
import Testing

@testable import MartletGroups

/// Producers that do not wait for the disks.
@Suite struct DurabilityTests {
    private let cluster = ShardCluster(nodes: 3)
    private let partition = GroupID(1024)
    private let leader: UInt64

    init() throws {
        cluster.createTopic(replicas: 3, at: 1)
        let group = partition
        let leading = cluster.nodes.first { [cluster] in
            cluster[$0.number].shard.status(group)?.isLeader == true
        }
        leader = try #require(leading).number
    }

    private func produce(
        _ request: UInt64,
        once durability: Durability,
        sequence: Int32? = nil,
        byteCount: Int = 10
    ) {
        var builder = BatchBuilder(
            producerID: sequence == nil ? .none : ProducerID(7),
            producerEpoch: sequence == nil ? .none : ProducerEpoch(0),
            baseSequence: sequence ?? -1
        )
        let value = ByteSlice([UInt8](repeating: 7, count: byteCount))
        builder.add(key: nil, value: value, timestamp: 1_000)
        cluster[leader].shard.propose(
            .append,
            body: builder.batch,
            to: partition,
            for: .ofStreams(1, request: request),
            once: durability
        )
        cluster.settle()
    }

    /// The offsets that were answered, by request, since this was last asked.
    private func takeAnswers() -> [UInt64: Int64] {
        defer { cluster[leader].streamCompletions = [] }
        var answers: [UInt64: Int64] = [:]
        for completion in cluster[leader].streamCompletions {
            guard case .streams(.partition(.success(.appended(let appended)))) = completion.result
            else { continue }
            #expect(answers[completion.waiter.request] == nil)
            answers[completion.waiter.request] = appended.baseOffset.number
        }
        return answers
    }

    private func hangDisks() {
        for node in cluster.nodes { cluster[node.number].isDiskHanging = true }
    }

    private func finishAppends() {
        for node in cluster.nodes {
            cluster[node.number].isDiskHanging = false
            cluster.finishAppend(at: node.number)
        }
        cluster.settle()
    }

    @Test func whoDoesNotWaitForTheDisksIsAnsweredBefore() {
        hangDisks()
        produce(1, once: .replicated)
        produce(2, once: .synced)
        produce(3, once: .replicated)
        #expect(takeAnswers() == [1: 0, 3: 2])
        // Nobody reads what may be lost.
        #expect(cluster[leader].shard.partition(partition)?.highWatermark == .zero)
        finishAppends()
        #expect(takeAnswers() == [2: 1])
        #expect(cluster[leader].shard.partition(partition)?.highWatermark == Offset(3))
    }

    @Test func theLeaderAloneIsNoMajority() {
        hangDisks()
        for node in cluster.nodes where node.number != leader {
            cluster[node.number].isCutOff = true
        }
        produce(1, once: .replicated)
        #expect(takeAnswers().isEmpty)
    }

    @Test func sequencesCountWithWhatIsUnderWay() {
        hangDisks()
        produce(1, once: .replicated, sequence: 0)
        produce(2, once: .replicated, sequence: 1)
        produce(3, once: .replicated, sequence: 0)
        #expect(takeAnswers() == [1: 0, 2: 1, 3: 0])
        finishAppends()
        #expect(cluster[leader].shard.partition(partition)?.highWatermark == Offset(2))
    }

    @Test func tooMuchThatWaitsForTheDisksIsWaitedFor() {
        hangDisks()
        let share = PartitionLimits.unsyncedBytesMax / 2
        for request in 1...3 as ClosedRange<UInt64> {
            produce(request, once: .replicated, byteCount: share)
        }
        #expect(takeAnswers() == [1: 0])
        finishAppends()
        cluster.tick()
        #expect(takeAnswers() == [2: 1, 3: 2])
    }
}
