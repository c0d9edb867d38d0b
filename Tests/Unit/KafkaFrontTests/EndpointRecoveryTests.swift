import MartletBytes
import MartletController
import MartletGroups
import MartletKafkaFront
import MartletKafkaWire
import MartletModel
import Testing

@Suite struct EndpointRecoveryTests {
    @Test func listenersDroppedByAnOlderNodesSnapshotAreRegisteredAgain() throws {
        let cluster = BrokerCluster()
        let (owner, restored) = (cluster.brokers[0], cluster.brokers[1])
        owner.register(also: [KafkaEndpoint(name: "external", address: "host:19092")])
        cluster.pass(milliseconds: 500)
        let complete = try #require(restored.shard.metadata)

        // What a level 5 node writes: the same bytes without the fields of level 6.
        let stripped = complete.withNodes {
            $0.kafkaEndpoints = []
            $0.shardBatches = []
        }
        let bytes = stripped.encoded
        // Three empty lists, and per node its capacity (1), listeners (2) and shard batches (1).
        let level5 = bytes[0..<bytes.count - 3 - 4 * complete.nodes.count]
        let image = try MetadataImage(decoding: level5)
        let control = try #require(restored.shard.engine.replicas[.control])
        #expect(control.machine.restore(from: image, in: control))
        #expect(restored.shard.metadata?.node(owner.shard.node)?.kafkaEndpoints == [])

        cluster.pass(milliseconds: 3_000)
        #expect(restored.shard.metadata?.node(owner.shard.node) == complete.node(owner.shard.node))
        let version = owner.shard.metadataVersion
        cluster.pass(milliseconds: 10_000)
        #expect(owner.shard.metadataVersion == version, "registrations stop after the recovery")
    }
}
