import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

@Suite struct TransactionMessageTests {
    private static let messages: [TransactionMessage] = [
        .request(
            id: 7,
            TransactionPeerRequest(
                kind: .commit,
                identity: .init(
                    transactionalID: "x",
                    producer: ProducerID(5),
                    epoch: ProducerEpoch(3)
                ),
                raisesEpoch: true,
                coordinatorEpoch: 9,
                stamp: TransactionStamp(11),
                partitions: [.init(topic: "t", partition: 1), .init(topic: "u", partition: 0)],
                groups: ["g"]
            )
        ),
        .response(
            id: 8,
            TransactionPeerResponse([.none, .notCoordinator], stamp: TransactionStamp(4))
        ),
    ]

    @Test(arguments: messages) func messagesRoundTrip(message: TransactionMessage) throws {
        #expect(try TransactionMessage(decoding: message.encoded) == message)
        for end in 0..<message.encoded.count {
            #expect(throws: DecodeError.self) {
                try TransactionMessage(decoding: message.encoded[0..<end])
            }
        }
    }
}
