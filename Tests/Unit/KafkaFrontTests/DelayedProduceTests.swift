import MartletCompression
import MartletController
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

@Suite(.shards(1, 3)) struct DelayedProduceTests {
    @Test(arguments: ["bob", "ann"]) func aBatchIsAuthorizedAgainAfterItsCodec(
        revoked: String
    ) throws {
        let broker = Broker(tenants: ["acme"])
        try broker.create("orders", as: "acme/admin")
        let acme = try broker.tenant("acme")
        let acls = ["User:ann", "User:bob"].map {
            ACLBinding(.topic, "orders", principal: $0, operation: .write)
        }
        broker.change(.aclsCreated(acme, acls))
        var builder = BatchBuilder(attributes: BatchAttributes(codec: .gzip))
        builder.add(key: nil, value: "value", timestamp: Broker.wallTime)
        let payload = try #require(CompressionCodec.gzip.compressed(builder.records))
        let bob = broker.client("acme/bob")
        try bob.send(ProduceRequest(builder.batch(holding: payload), to: "orders"), version: 9)
        broker.change(.aclsDeleted(acme, [ACLFilter(principal: "User:\(revoked)")]))
        bob.runWorkers()
        let response: ProduceResponse = try #require(try bob.answer(version: 9))
        let expected: KafkaErrorCode = revoked == "bob" ? .topicAuthorizationFailed : .none
        #expect(response.topics.first?.partitions.first?.errorCode == expected)
    }
}
