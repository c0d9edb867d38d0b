import MartletClientCore
import MartletEtcdWire
import MartletModel
import Testing

@testable import MartletWorkloads

struct RequestTemplateTests {
    private static let requests = KeyRequests(
        keys: .init(count: 250, keyBytes: 16, valueBytes: 20...20, isSerializable: true),
        prefix: "bench/"
    )

    @Test(arguments: [Workload.Operation.put, .get, .txn])
    func aRewrittenRequestEqualsANewOne(operation: Workload.Operation) {
        var template = RequestTemplate(operation, Self.requests)
        let value = ByteSlice(String(repeating: "v", count: 20))
        for key in [249, 5, 0, 100] {
            let rewritten = template.message(key: key)
            #expect(
                rewritten
                    == Self.requests.request(operation, key: key, value: value).message.encoded
            )
        }
    }

    @Test func aReadHasAPaddedKeyAndTheWorkloadsConsistency() throws {
        var template = RequestTemplate(.get, Self.requests)
        let request = try RangeRequest(decoding: template.message(key: 5))
        #expect(request == RangeRequest(key: "bench/0000000005", serializable: true))
    }
}

struct LoadSlotsTests {
    @Test func anOldStreamPushesANewOneAsideAndBothAreFound() {
        var slots = LoadSlots(limit: 3)
        slots.begin(1, at: 10)
        var stream: UInt32 = 3
        // Far enough that the first stream's place comes round several times.
        for time in 0..<200 as Range<UInt64> {
            slots.begin(stream, at: time)
            slots.receive(stream, 5)
            slots.receive(stream, 6)
            let slot = slots.end(stream)
            #expect(slot?.intendedAt == time && slot?.received == 11)
            #expect(slots.end(stream) == nil)
            stream += 2
        }
        #expect(slots.end(1)?.intendedAt == 10)
        #expect(slots.count == 0)
    }
}
