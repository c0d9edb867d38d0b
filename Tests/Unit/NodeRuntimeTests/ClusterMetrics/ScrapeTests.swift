import MartletController
import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

/// Scrapes node 1 of four, whose sample a test edits between scrapes.
private struct Scraper {
    var sample = NodeSample(cluster: ClusterSample(node: NodeID(1)))
    var settings = MetricsSettings()
    private var history = ScrapeHistory()

    /// Each topic has one partition, given by its group and its nodes.
    mutating func setTopics(_ topics: [(name: String, group: GroupID, nodes: [UInt64])]) {
        sample.cluster.image = MetadataImage(
            members: (1...4).map { MemberRecord(id: NodeID($0), peerURLs: []) },
            topics: topics.map { name, group, nodes in
                TopicRecord(
                    name: name,
                    id: TopicID(high: 1, low: group.number),
                    partitions: [ReplicatedGroup(group: group, founders: nodes.map { NodeID($0) })]
                )
            }
        )
    }

    mutating func produce(_ count: UInt64, to group: GroupID) {
        sample.traffic[group, default: GroupTraffic()].writes += count
    }

    mutating func commit(_ offset: Int64, in topic: ByteSlice, by groups: [ByteSlice]) {
        var state = CoordinatorState()
        let commit = OffsetCommit(
            place: TopicPartition(topic: topic, partition: 0),
            offset: Offset(offset)
        )
        for group in groups { state.apply(.commitOffsets(group: group, [commit]), at: .zero) }
        sample.cluster.coordinators = [state]
    }

    /// The samples by their names and labels.
    mutating func scrape(
        _ audience: MetricsAudience = .anonymous,
        answers: [EndOffsetMessage.Entry] = []
    ) -> [String: String] {
        let scrape = Scrape(sample, settings: settings)
        let page = scrape.render(for: [audience], answers: answers, history: &history)[0]
        var samples: [String: String] = [:]
        for line in page.split(separator: "\n") where !line.hasPrefix("#") {
            let words = line.split(separator: " ")
            let name = words.dropLast().joined(separator: " ")
            #expect(samples.updateValue(String(words[words.count - 1]), forKey: name) == nil)
        }
        return samples
    }
}

@Suite struct ScrapeTests {
    private let a = GroupID(100)
    private let b = GroupID(101)
    private let c = GroupID(102)
    private let other = #"martlet_topic_produced_records_total{tenant="(other)",topic="(other)"}"#
    private let offline = #"martlet_groups_offline{kind="partition"}"#

    private func records(_ topic: String) -> String {
        #"martlet_topic_produced_records_total{tenant="default",topic="\#(topic)"}"#
    }

    private func lag(_ group: String) -> String {
        #"kafka_consumergroup_lag{tenant="default",consumergroup="\#(group)",topic="a",partition="0"}"#
    }

    @Test func otherNeverFallsAndCountsEachRecordOnce() {
        var node = Scraper()
        node.settings.namesMax = 1
        node.setTopics([("z", a, [1]), ("b", b, [1]), ("c", c, [1])])
        for (count, group) in [(1, a), (10, b), (100, c)] { node.produce(UInt64(count), to: group) }
        var page = node.scrape()
        #expect(page[records("z")] == "1" && page[records("b")] == nil && page[other] == "110")
        #expect(page[#"martlet_metrics_omitted_names{kind="topic"}"#] == "2")

        node.setTopics([("b", b, [1])])
        node.produce(5, to: b)
        page = node.scrape()
        #expect(page[records("z")] == nil && page[records("b")] == "5" && page[other] == "110")
        #expect(page[#"martlet_metrics_omitted_names{kind="topic"}"#] == "0")
    }

    @Test func countersThatWereDroppedDuringAScrapeDoNotWrapAround() {
        var node = Scraper()
        node.settings.namesMax = 0
        node.setTopics([("a", a, [1])])
        node.produce(7, to: a)
        #expect(node.scrape()[other] == "7")
        node.sample.traffic = [:]
        #expect(node.scrape()[other] == "7")
    }

    @Test func aSecuredClusterShowsNamesOnlyToAuthorizedScrapers() {
        var node = Scraper()
        node.setTopics([("secret", a, [1])])
        node.produce(3, to: a)
        node.commit(1, in: "secret", by: ["secret"])
        node.sample.cluster.isSecured = true
        let page = node.scrape()
        #expect(page[other] == "3" && !page.keys.contains { $0.contains("secret") })
        #expect(node.scrape(.authorized)[records("secret")] == "3")
        node.settings.hasPublicNames = true
        #expect(node.scrape()[records("secret")] == "3")
    }

    @Test func oneNodeReportsEachOfflinePartition() {
        var total = 0
        for id in [NodeID(1), NodeID(2)] {
            var node = Scraper()
            node.setTopics([("a", a, [3, 4]), ("b", b, [3, 2, 1]), ("c", c, [4, 3, 1])])
            node.sample.cluster.node = id
            node.sample.cluster.down = [NodeID(3), NodeID(4)]
            node.sample.replicas[b] = ReplicaSample(group: b, leader: NodeID(3))
            if id == NodeID(1) {
                node.sample.replicas[c] = ReplicaSample(group: c, isLeader: true, leader: id)
            }
            total += node.scrape()[offline].flatMap { Int($0) } ?? 0
        }
        #expect(total == 3)
    }

    @Test func lagKeepsTheLastEndOffsetWhileTheLeaderIsSilent() throws {
        var node = Scraper()
        node.setTopics([("a", a, [2, 3, 4])])
        node.commit(4, in: "a", by: ["g"])
        node.sample.cluster.down = [NodeID(4)]
        let notes = Scrape(node.sample, settings: node.settings).requests(scrape: 9).notes
        #expect(notes.map(\.node) == [NodeID(2), NodeID(3)])
        #expect(try EndOffsetMessage(decoding: notes[0].bytes) == .request(scrape: 9, [a]))
        let stale = "martlet_consumergroup_stale_partitions"
        var page = node.scrape()
        #expect(page[lag("g")] == nil && page[stale] == "1")
        page = node.scrape(answers: [.init(group: a, offset: 10)])
        #expect(page[lag("g")] == "6" && page[stale] == "0")
        page = node.scrape()
        #expect(page[lag("g")] == "6" && page[stale] == "1")
        node.commit(.max, in: "a", by: ["g"])
        #expect(node.scrape()[lag("g")] == "0")
    }

    @Test func aPollEndsWithTheLastAnswerOrAfterItsTicks() {
        let requests = EndOffsetRequests(scrape: 2, [NodeID(2): [a, b]])
        var poll = EndOffsetPoll()
        poll.begin(requests)
        poll.receive([.init(group: a, offset: 1)], examined: 2, scrape: 1)
        poll.receive([], examined: 1, scrape: 2)
        #expect(!poll.isFinished)
        poll.receive([.init(group: b, offset: 1)], examined: 1, scrape: 2)
        #expect(poll.isFinished)
        #expect(poll.take().map(\.group) == [a, b])
        poll.begin(requests)
        for _ in 0..<100 where !poll.isFinished { poll.tick() }
        #expect(poll.isFinished)
    }

    @Test func aGroupKeepsItsNameWhenOthersAppear() {
        var node = Scraper()
        node.settings.namesMax = 1
        node.setTopics([("a", a, [1])])
        node.sample.replicas[a] = ReplicaSample(group: a, isLeader: true, endOffset: 10)
        node.commit(4, in: "a", by: ["z"])
        #expect(node.scrape()[lag("z")] == "6")
        node.commit(4, in: "a", by: ["x", "y", "z"])
        let page = node.scrape()
        let sum =
            #"kafka_consumergroup_lag_sum{tenant="(other)",consumergroup="(other)",topic="(other)"}"#
        #expect(page[lag("z")] == "6" && page[lag("x")] == nil && page[sum] == "12")
    }

    @Test func groupIDsBecomeDistinctBoundedLabels() {
        let long = [UInt8](repeating: 0x61, count: 30_000)
        let ids: [[UInt8]] = [
            [0xff], [0xfe], Array("%FF".utf8), [], Array("é\n".utf8), long, long + [0x62],
        ]
        let labels = ids.map { ConsumerGroupSample.text(of: ByteSlice($0)) }
        #expect(labels.prefix(5) == ["%FF", "%FE", "%25FF", "%~", "é%0A"])
        #expect(Set(labels).count == ids.count && labels.allSatisfy { $0.utf8.count < 250 })
    }

    @Test func aQuoteBeforeACombiningMarkIsEscaped() {
        let escaped = Exposition.labels([("a", "\"\u{301}\r\n")])
        #expect(Array(escaped.utf8) == Array("a=\"\\\"\u{301}\r\\n\"".utf8))
    }
}
