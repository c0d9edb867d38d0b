import MartletModel
import Synchronization
import Testing

@testable import MartletController

@Suite struct SortedRecordsTests {
    private struct Pair: KeyedRecord {
        var key: Int
        var value: Int
    }

    private final class Counter: Sendable {
        let comparisons = Atomic(0)
    }

    /// A record that is its own key and counts how often it is compared.
    private struct Counted: KeyedRecord, Comparable {
        let number: Int
        let counter: Counter

        var key: Counted { self }

        static func < (left: Self, right: Self) -> Bool {
            left.counter.comparisons.add(1, ordering: .relaxed)
            return left.number < right.number
        }

        static func == (left: Self, right: Self) -> Bool { !(left < right || right < left) }
    }

    @Test func itAgreesWithADictionaryAndLeavesCopiesUnchanged() {
        var (records, model) = (SortedRecords<Pair>([]), [Int: Pair]())
        var state: UInt64 = 1
        for round in 0..<24 {
            let (copy, modelCopy) = (records, model)
            for _ in 0..<(round % 3 == 0 ? 3 : 600) {
                state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                let pair = Pair(key: Int(state >> 40) % 2_000, value: Int(state >> 32) % 2)
                let isRemoval = Int(state >> 20) % 10 < (round < 10 ? 1 : 10)
                if isRemoval { records.remove(pair.key) } else { records.put(pair) }
                model[pair.key] = isRemoval ? nil : pair
            }
            #expect(Array(records) == model.values.sorted { $0.key < $1.key })
            #expect((-1...2_000).allSatisfy { records[key: $0] == model[$0] })
            #expect(copy == SortedRecords(modelCopy.values))
            let changed = (0..<2_000).filter { model[$0] != modelCopy[$0] }
            let changes = records.changes(since: copy)
            #expect(changes.map(\.old) == changed.map { modelCopy[$0] })
            #expect(changes.map(\.new) == changed.map { model[$0] })
        }
        for key in model.keys { records.remove(key) }
        #expect(records.isEmpty)
    }

    @Test func tenTimesTheRecordsCostLessThanTwiceTheComparisonsPerChange() {
        func comparisons(among count: Int) -> Int {
            let counter = Counter()
            var records = SortedRecords(
                (0..<count).map { Counted(number: 2 * $0, counter: counter) }
            )
            counter.comparisons.store(0, ordering: .relaxed)
            for step in 0..<100 {
                let (old, new) = (records, Counted(number: step * count / 50 + 1, counter: counter))
                records.put(new)
                #expect(records[key: new] != nil && records.changes(since: old).count == 1)
            }
            return counter.comparisons.load(ordering: .relaxed)
        }
        #expect(comparisons(among: 10_000) < 2 * comparisons(among: 1_000))
    }

    /// Every shard holds a copy of the image, so a change must not copy what it leaves unchanged.
    @Test func aCreationCopiesABoundedNumberOfRecords() {
        var controller = Controller()
        _ = controller.apply(.membersFounded([MemberRecord(id: NodeID(1), peerURLs: [])]))
        for number: UInt64 in 1...2_000 {
            let (published, name) = (controller.image, "n\(number * 7_919 % 2_003)")
            let id = TopicID(high: 0, low: number)
            let topic = TopicCreation(name: name, id: id, partitionCount: 1, replicationFactor: 1)
            _ = controller.apply(.topicCreated(topic))
            _ = controller.apply(.keyspaceCreated(name))
            #expect(controller.image.topics.unsharedRecords(with: published.topics).new.count <= 33)
            #expect(
                controller.image.keyspaces.unsharedRecords(with: published.keyspaces).new.count
                    <= 33
            )
        }
        #expect(controller.image.partitionCount == 2_000)
    }

    @Test func theIndexesFollowTopicsThatGrowAndGo() {
        var controller = Controller()
        _ = controller.apply(.membersFounded([MemberRecord(id: NodeID(1), peerURLs: [])]))
        for (number, name) in ["a", "b", "c"].enumerated() {
            let id = TopicID(high: 0, low: UInt64(number))
            let topic = TopicCreation(name: name, id: id, partitionCount: 2, replicationFactor: 1)
            _ = controller.apply(.topicCreated(topic))
        }
        _ = controller.apply(.partitionsAdded(topic: "a", count: 3))
        _ = controller.apply(.topicDropped("b"))
        let image = controller.image
        let owners = (1023...1031).map {
            image.partition(of: GroupID($0)).map { "\($0.name)\($1)" }
        }
        #expect(owners == [nil, "a0", "a1", nil, nil, "c0", "c1", "a2", nil])
        #expect((0...2).map { image.topic(TopicID(high: 0, low: $0))?.name } == ["a", nil, "c"])
        #expect(image.partitionCount == 5)
    }
}
