import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

struct TenantShareTests {
    @Test func onlyTheTenantThatFillsTheRecordMemoryIsPaused() throws {
        let names = ["hog", "other"]
        let broker = Broker(tenants: names, recordMemoryBytes: 100_000)
        for name in names { try broker.create("t", as: "\(name)/admin") }
        _ = try broker.client("hog/admin").write(
            ByteSlice(String(repeating: "x", count: 90_000)),
            to: "t"
        )
        let other = broker.client("other/admin")
        let codes = try [other.write("a", to: "t"), other.write("b", to: "t")]
        let paused = try names.map {
            broker.front.appender.shouldPauseProducers(of: .tenant(try broker.tenant($0)))
        }
        #expect(paused == [true, false])
        #expect(codes == [KafkaErrorCode.none, .none])
    }

    @Test func onlyTheTenantThatFillsAJournalsQueueIsPaused() throws {
        let names = ["hog", "other"]
        let broker = Broker(tenants: names)
        try broker.create("t", as: "hog/admin")
        let group = try #require(broker.shard.metadata?.lastGroup)
        for storage in broker.node.storage { storage.appendsLeft = 0 }
        var builder = BatchBuilder()
        let value = ByteSlice(String(repeating: "x", count: 4 << 20))
        builder.add(key: nil, value: value, timestamp: Broker.wallTime)
        let body = builder.batch
        for _ in 0..<10 {
            broker.owner(of: group).propose(.append, body: body, to: group, for: .none)
            broker.node.settle()
        }
        for front in broker.fronts { front.flush() }
        let holders = try names.map { BudgetHolder.tenant(try broker.tenant($0)) }
        for front in broker.fronts {
            let paused = holders.map { front.appender.shouldPauseProducers(of: $0) }
            #expect(paused == [true, false])
        }
    }

    @Test func anAdminIsAnsweredWhileItsTenantFillsTheAuditQueue() throws {
        let broker = Broker(tenants: ["acme"])
        let hog = Identity(tenant: .default, user: "hog")
        broker.node.runtime.audit.hold(AuditQueue.unwrittenChangesMax, for: hog)
        let response: DeleteGroupsResponse = try broker.client("root")
            .ask(DeleteGroupsRequest(groups: ["missing"]), version: 2)
        #expect(response.errorCodes == [.groupIDNotFound])
    }

    @Test func aTenantLeavesRoomForOthersToWait() {
        let deferred = DeferredRequests()
        var answered = [0, 0]
        for tenant in 0..<2 {
            for _ in 0..<5_001 {
                deferred.run(
                    when: { false },
                    by: Instant(1),
                    for: .tenant(TenantID(UInt32(tenant)))
                ) {
                    answered[tenant] += 1
                }
            }
        }
        #expect(answered == [1, 2_501])
    }
}
