import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

struct CoordinatorMemoryTests {
    @Test func aSoleTenantStopsAtTheBudgetAndKeepsWhatItHas() throws {
        var settings = KafkaFrontSettings()
        settings.groups.stateBytesMax = 40 * 1_824
        let broker = Broker(settings: settings)
        let client = Client(broker)
        try broker.create("orders")
        let _: FindCoordinatorResponse = try client.ask(
            FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["x"]),
            version: 4
        )
        broker.pass(milliseconds: 1_000)
        // Each ID is counted as 1,824 bytes, and "a" and "q" select the same coordinator.
        func start(_ number: Int) throws -> KafkaErrorCode {
            let id =
                String(repeating: "a", count: number) + String(repeating: "q", count: 96 - number)
            let response: InitProducerIDResponse = try client.ask(
                InitProducerIDRequest(transactionalID: ByteSlice(id), transactionTimeoutMs: 1_000),
                version: 2
            )
            return response.errorCode
        }
        let codes = try (0..<42).map(start)
        #expect(codes.prefix(40).allSatisfy { $0 == .none })
        #expect(codes.suffix(2) == [.policyViolation, .policyViolation])
        #expect(try start(0) == .none)
    }
}
