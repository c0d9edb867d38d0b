import Bytes
import ControlPlane
import Controller
import Model
import Testing

@Suite struct PlacementCodecTests {
    /// The snapshot of the test below, as feature level 7 wrote it.
    private static let level7Snapshot = """
        00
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
                kafkaAddress: "k:1"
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
        print(
            "HEX",
            controller.image.encoded.withUnsafeBytes {
                $0.map { String(Int($0) + 256, radix: 16).dropFirst() }.joined()
            }
        )
        #expect((try? MetadataImage(decoding: ByteSlice(stored))) == controller.image)
    }

    @Test func aLoadReportSurvivesTheWire() throws {
        let report = LoadReport([
            GroupID(1024): GroupLoad(bytes: 1 << 40),
            GroupID(1025): GroupLoad(bytes: 0, copiedPercent: 0),
        ])
        #expect(try LoadReport(decoding: report.encoded) == report)
        #expect(throws: DecodeError.self) { try LoadReport(decoding: InSyncReport().encoded) }
    }
}
