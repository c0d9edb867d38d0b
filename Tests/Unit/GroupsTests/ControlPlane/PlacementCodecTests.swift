import MartletController
import MartletGroups
import MartletModel
import Testing

@Suite struct PlacementCodecTests {
    /// The snapshot of the test below, as feature level 7 wrote it.
    private static let level7Snapshot = """
        040100000000000000026e3100000200000000000000026e3200000300000000000000026e33000004000000
        00000000026e340000020a65766572797768657265020400000000000006706c616365640304000000000000
        0401000000000000000000020000000000000000000300000000000000000004000000000000000000000304
        0000000000000401000000000000000200000000000000030000000000000004000000000000000301000000
        0000000003000000000000000400000000000000000000000000000000000000000000000000000000000000
        0000000000000000000000000101740100000000000000010000000000000002000400000000000003010000
        0000000000030000000000000004000000000000000303000000000000000200000000000000040000000000
        0000010400000000000003020000000000000004000000000000000300000000000000010200000000000000
        000004000000036b3a3101000000036b3a3102000000036b3a3103000000036b3a3104000000070707070000
        0200040000000000000103010000000000000003000000000000000400000000000000010100000000000000
        0104000000000000020302000000000000000400000000000000030000000000000003010000000000000004
        0000000000000003000000000000000000000000000000000000000000000000000000000000000401000000
        0000000002657502000000000000000265750300000000000000026575040000000000000002657501010000
        0000000000040100000000000000020000000000000003000000000000000400000000000000020001000000
        0000030102657502657500010301000000000000000300000000000000040000000000000003030000000000
        0000020000000000000004000000000000000301000000000000000300000000000000040000000000000001
        010000000000000001
        """

    @Test func aSnapshotKeepsAllPlacementState() throws {
        var controller = Controller()
        let ids = (1...4).map { NodeID($0) }
        var records: [ClusterRecord] = [
            .membersFounded(ids.map { MemberRecord(id: $0, peerURLs: []) })
        ]
        for id in ids {
            let node = NodeRecord(
                id: id,
                name: "n\(id)",
                peerAddress: "",
                clientURLs: [],
                kafkaAddress: "k:1",
                level: FeatureLevel(7)
            )
            records += [.nodeRegistered(node), .nodeLocated(id, region: "eu")]
        }
        records += [
            .topicCreated(
                TopicCreation(
                    name: "t",
                    id: TopicID(high: 1, low: 1),
                    partitionCount: 2,
                    replicationFactor: 2
                )
            ),
            .partitionMoved(topic: "t", partition: 1, to: [ids[0]]),
            .keyspaceCreated("everywhere"),
            .placedKeyspaceCreated(
                "placed",
                PlacementPolicy(replicas: 3, regions: ["eu"], leaderRegion: "eu")
            ),
            .memberDrained(ids[0], true),
        ]
        for record in records { _ = controller.apply(record) }
        let plan = PlacementPlanner.plan(controller.image, ClusterObservations())
        _ = controller.apply(.movesStarted(plan.moves.map(\.move)))
        #expect(controller.image.keyspace(named: "placed")?.placed?.moves.leaving == [ids[0]])
        #expect(try MetadataImage(decoding: controller.image.encoded) == controller.image)
        let digits = Array(Self.level7Snapshot.filter(\.isHexDigit))
        let stored = stride(from: 0, to: digits.count - 1, by: 2).compactMap {
            UInt8(String(digits[$0...$0 + 1]), radix: 16)
        }
        #expect((try? MetadataImage(decoding: ByteSlice(stored))) == controller.image)
    }

    @Test func aLoadReportSurvivesTheWire() throws {
        var load = GroupLoad(bytes: 0, copiedPercent: 0)
        load.viewBytes = 300
        var large = GroupLoad(bytes: 1 << 40)
        large.indexBytes = 1 << 30
        let report = LoadReport([
            GroupID(1023): GroupLoad(bytes: 7), GroupID(1024): large, GroupID(1025): load,
        ])
        #expect(try LoadReport(decoding: report.encoded) == report)
        #expect(throws: DecodeError.self) { try LoadReport(decoding: InSyncReport().encoded) }
    }
}
