import MartletCheckers
import MartletClientCore
import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletMirroring

struct OffsetMapTests {
    @Test(arguments: 0..<10 as Range<UInt64>)
    func aTranslatedOffsetNeverSkipsARecord(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var (source, target) = (Int64(1) << 60, Int64(1) << 59)
        var map = OffsetMap(sourceStart: source, targetStart: target)
        var records: [(source: Int64, target: Int64)] = []
        for _ in 0..<300 {
            source += .random(in: 0...3, using: &random)
            target += .random(in: 0...1, using: &random)
            let count = Int64.random(in: 1...4, using: &random)
            map.append(OffsetMap.Run(source: source, target: target, count: count))
            records += (0..<count).map { (source + $0, target + $0) }
            (source, target) = (source + count, target + count)
        }
        let checkpoint = PartitionCheckpoint(
            source: String(repeating: "s", count: 100),
            target: String(repeating: "t", count: 100),
            map: map
        )
        #expect(try checkpoint.encoded.count <= 4_096)
        #expect(PartitionCheckpoint(decoding: try checkpoint.encoded) == checkpoint)
        for record in records { #expect(map.translate(record.source) <= record.target) }
        for record in records { #expect(map.upperBound(record.source) >= record.target) }
        for record in records.suffix(8) { #expect(map.translate(record.source) == record.target) }
        #expect(CopyPosition(copied: source, map: map).translate(source + 100) == target)
        #expect(CopyPosition(copied: 7).translate(9) == 7)
    }

    @Test(arguments: ["", "{}", "[]", "[[1,2]]", "[[1,-2,3]]", "[[9223372036854775807,0,1]]"])
    func invalidCheckpointsAreRejected(map: String) {
        let text = #"{"version":1,"source":"s","target":"t","isPromoted":false,"map":\#(map)}"#
        #expect(PartitionCheckpoint(decoding: ByteSlice(text)) == nil)
    }
}

struct StoredStateTests {
    @Test func version1StaysReadable() throws {
        let partition =
            #"{"isPromoted":false,"lastRecord":{"checksum":7,"offset":4},"map":[[0,0,3],[4,5,1]],"source":"s","target":"t","version":1}"#
        #expect(PartitionCheckpoint(decoding: ByteSlice(partition))?.map.translate(4) == 5)
        let status =
            #"{"hasDiverged":false,"isTranslated":false,"sourceEnd":9,"time":5,"version":1}"#
        #expect(PartitionStatus(decoding: ByteSlice(status))?.sourceEnd == 9)
        let keyspace =
            #"{"name":"default","phase":"following","probe":{"key":"YQ==","revision":3},"revision":3,"source":"1f/0","sourceRevision":4,"targetRevision":6,"time":5,"version":1}"#
        #expect(
            try KeyspaceCheckpoint(decoding: ByteSlice(keyspace))?.encoded == ByteSlice(keyspace)
        )
        #expect(PartitionStatus(decoding: ByteSlice(String(status.dropLast(2)) + "2}")) == nil)
        #expect(LeaseMarker(decoding: "-5 60") == LeaseMarker(id: -5, seconds: 60))
    }
}

struct SelectionTests {
    @Test func patternsMatchWholeNames() {
        let filter = NameFilter(["orders", "log*s", "*.v*.eu"], excluding: ["*-tmp*"])
        let names = [
            "orders", "orders2", "logs", "log", "log-tmps", "login-events", "a.v1.eu", "a.v.eu2",
        ]
        #expect(names.filter(filter.matches) == ["orders", "logs", "login-events", "a.v1.eu"])
        #expect(!NameFilter(["ab*ba"]).matches("aba"))
    }

    @Test func keyspaceRulesMapTargetsToSources() {
        let rules = ["default=legacy", "app-*"].compactMap { KeyspaceRule($0) }
        #expect(
            rules.resolved(among: ["app-1", "other"]) == ["legacy": "default", "app-1": "app-1"]
        )
        #expect(["", "a=", "a*=b", "a=b=c"].compactMap { KeyspaceRule($0) }.isEmpty)
    }

    @Test(arguments: ["-1", "1000"])
    func compactionIsLiftedOnlyWhereNothingExpires(retention: String) {
        let values = [
            "cleanup.policy": "compact", "retention.ms": retention, "retention.bytes": "-1",
        ]
        let topic = TopicDescription(
            name: "t",
            identity: "",
            metadata: MetadataResponse.Topic(),
            settings: values.map {
                DescribeConfigsResponse.Config(name: $0.key, value: $0.value, configSource: 1)
            }
        )
        let plan = TopicSettingsPlan(source: topic, isTranslating: true)
        let changed = plan.changes(to: topic, lifting: ["cleanup.policy"]).map(\.name)
        #expect(changed == [retention == "-1" ? "cleanup.policy" : "retention.ms"])
        #expect(plan.deferred(on: topic, rejected: []) == values)
    }

    @Test func residencyIsTheIntersection() {
        let allowed = Residency(["eu", "uk"]).intersection(Residency(["eu", "us"]))
        #expect(allowed.contains(Residency(["eu"])))
        #expect(!allowed.contains(Residency()) && !allowed.contains(Residency(["eu", "us"])))
        #expect(Residency(["eu"]).intersection(Residency(["us"])).regions == [])
        #expect(throws: MirrorError.self) { try allowed.check(declared: nil) }
    }

    /// The sources are Kafka's: 1 for the topic, 4 for a broker's file and 5 for a default.
    @Test func settingsOfAKafkaTopicAreFiltered() {
        func topic(_ settings: [(String, String, Int8)]) -> TopicDescription {
            let configs = settings.map {
                DescribeConfigsResponse.Config(name: $0.0, value: $0.1, configSource: $0.2)
            }
            return TopicDescription(
                name: "t",
                identity: "",
                metadata: MetadataResponse.Topic(),
                settings: configs
            )
        }
        let source = topic([
            ("retention.ms", "-1", 4), ("segment.bytes", "100", 4), ("segment.ms", "5", 1),
            ("min.insync.replicas", "2", 1), ("leader.replication.throttled.replicas", "*", 1),
            ("remote.storage.enable", "true", 1), ("message.timestamp.type", "LogAppendTime", 1),
            ("message.timestamp.before.max.ms", "9", 1),
        ])
        let target = topic([
            ("import.source", "x", 1), ("segment.ms", "5", 1), ("flush.ms", "1", 1),
        ])
        func changes(isTranslating: Bool) -> [String] {
            TopicSettingsPlan(source: source, isTranslating: isTranslating).changes(to: target).map
            { "\($0.name)=\($0.value ?? "")" }
        }
        #expect(
            changes(isTranslating: false) == [
                "flush.ms=", "message.timestamp.before.max.ms=9",
                "message.timestamp.type=LogAppendTime", "retention.ms=-1",
            ]
        )
        #expect(
            changes(isTranslating: true) == [
                "flush.ms=", "message.timestamp.before.max.ms=\(Int64.max)",
                "message.timestamp.type=CreateTime", "retention.ms=-1",
            ]
        )
        // Kafka 3.5 has one limit on timestamps, and takes larger batches than Martlet.
        let old = topic([
            ("message.timestamp.difference.max.ms", "7", 4), ("max.message.bytes", "52428800", 4),
        ])
        let martlet = topic([
            ("durability", "synced", 5), ("max.message.bytes", "33554432", 1),
            ("message.timestamp.before.max.ms", "7", 1),
            ("message.timestamp.after.max.ms", "3600000", 5),
        ])
        let plan = TopicSettingsPlan(source: old, isTranslating: false)
        let (mismatches, warnings) = plan.compare(with: martlet, TopicNotes())
        #expect(plan.changes(to: martlet).map(\.name) == ["message.timestamp.after.max.ms"])
        #expect([mismatches.count, warnings.count] == [1, 1])
    }
}

struct HistoryCheckTests {
    /// The copy is at revision 10, its last put at 9, and it has one more key, which the source lacks.
    @Test func aCompactedSourceMustProveItsHistory() {
        let cases: [(created: Int64, modified: Int64, copied: ByteSlice?, HistoryCheck.Verdict)] = [
            (2, 9, "v", .continues), (9, 12, "old", .continues),
            (2, 8, "v", .unknown(keysAtRisk: 1)), (2, 12, "old", .unknown(keysAtRisk: 2)),
            (11, 12, nil, .unknown(keysAtRisk: 1)), (2, 9, "newer", .diverged),
            (2, 12, nil, .diverged),
        ]
        let checkpoint = KeyspaceCheckpoint(
            source: "",
            name: "",
            phase: .following,
            revision: 10,
            lastPut: 9
        )
        for (created, modified, copied, verdict) in cases {
            var check = HistoryCheck(checkpoint, isExact: false)
            check.add(nil, KeyValue(key: "gone"))
            check.add(
                KeyValue(key: "k", createRevision: created, modRevision: modified, value: "v"),
                copied.map { KeyValue(key: "k", value: $0) }
            )
            #expect(check.verdict == verdict)
        }
    }
}

struct RevisionFeedTests {
    private func events(_ revision: Int64, _ count: Int) -> [Event] {
        (0..<count).map { Event(kv: KeyValue(key: ByteSlice("key \($0)"), modRevision: revision)) }
    }

    @Test func revisionsAreNeverSplit() {
        let feed = RevisionFeed(after: 4)
        feed.receive(events(5, 2_000) + events(6, 1))
        feed.receive(events(7, 5_000) + events(8, 1))
        #expect(feed.take().map(\.changes.count) == [2_000, 1])
        #expect(feed.take().map(\.number) == [7])
        #expect(feed.take().map(\.number) == [8])
        #expect(feed.take().isEmpty)
    }
}
