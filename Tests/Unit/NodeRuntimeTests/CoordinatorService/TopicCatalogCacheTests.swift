import MartletController
import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

@Suite struct TopicCatalogCacheTests {
    private func topic(_ name: String, id: UInt64, partitions: Int = 1) -> TopicRecord {
        let groups = (0..<partitions).map {
            ReplicatedGroup(group: GroupID(100 * .init(id) + .init($0)), founders: [NodeID(1)])
        }
        return TopicRecord(name: name, id: TopicID(high: 0, low: id), partitions: groups)
    }

    @Test func deletedAndRecreatedTopicsAreReported() {
        var cache = TopicCatalogCache()
        let first = [topic("a", id: 1), topic("b", id: 2), topic("d", id: 3)]
        #expect(cache.update(SortedRecords(first), version: 1).isEmpty)
        let second = [topic("b", id: 4), topic("c", id: 5), topic("d", id: 3, partitions: 2)]
        #expect(cache.update(SortedRecords(second), version: 2) == ["a", "b"])
        let expected = second.map {
            CatalogTopic(
                name: ByteSlice($0.name),
                id: $0.id.catalogID,
                partitionCount: Int32($0.partitions.count)
            )
        }
        #expect(cache.catalog(of: "default") == TopicCatalog(version: 2, expected))
    }

    @Test func offsetsOfATopicInTheTrashGoOnlyWhenItIsPurged() {
        var cache = TopicCatalogCache()
        _ = cache.update([topic("a", id: 1)], version: 1)
        var deleted = topic("a~1", id: 1)
        deleted.pinnedKey = "a"
        #expect(cache.update([deleted], version: 2).isEmpty)
        #expect(cache.catalog(of: "default") == TopicCatalog(version: 2, []))
        #expect(cache.update([], version: 3) == ["a"])
    }

    @Test func settingsDoNotChangeTheVersion() {
        var cache = TopicCatalogCache()
        var record = topic("a", id: 1)
        #expect(cache.update([record], version: 1).isEmpty)
        record.settings = [TopicSetting(name: "retention.ms", value: "1")]
        #expect(cache.update([record], version: 2).isEmpty)
        #expect(cache.catalog(of: "default").version == 1)
    }
}
