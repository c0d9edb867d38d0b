import MartletCompression
import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront
@testable import MartletStorage

/// The order of the pipeline's checks, and their repetition for requests that have waited.
struct RequestPipelineTests {
    private let broker = Broker(tenants: ["acme"])
    private let admin: Identity
    private let write = RequestCost(.interactive, .write(byteCount: 1 << 20))

    init() throws { admin = Identity(tenant: try broker.tenant("acme"), user: "admin") }

    private var pipeline: RequestPipeline { broker.front.context.pipeline }
    private var usage: TenantUsage {
        broker.front.context.quotas.totalUsage[admin.tenant] ?? TenantUsage()
    }

    private func fallBehind() throws {
        let control = try #require(broker.shard.engine.replicas[.control])
        broker.shard.engine.readiness.didFallBehind(control)
        control.catchUp.mayBeDeposed = true
        control.catchUp.target = (LogIndex(1_000_000), .zero)
        broker.pass(milliseconds: 100)
        try #require(!pipeline.isReady)
    }

    @Test func theFirstFailedCheckDecidesAndNothingIsCharged() throws {
        func admit(_ caller: Identity, isAllowed: Bool = false) -> RequestRejection? {
            pipeline.admit(
                caller,
                pipeline.status(of: caller),
                write,
                isAllowed: { isAllowed },
                hasConnection: { false }
            )
        }
        #expect(admit(admin, isAllowed: true) == .tooManyConnections)
        #expect(admit(admin) == .denied)
        #expect(admit(.anonymous) == .loginRequired)
        broker.change(.tenantSuspended("acme", true))
        #expect(admit(admin) == .loginEnded(.suspended))
        try fallBehind()
        #expect(admit(admin) == .notReady)
        #expect(usage == TenantUsage())
    }

    @Test func aKeptStatusEndsWithItsLogin() {
        let login = pipeline.status(of: admin)
        var expired = login
        expired.expiresAt = 1
        #expect(pipeline.recheck(admin, login) == nil)
        #expect(pipeline.recheck(admin, expired) == .loginEnded(.expired))
        broker.change(.tenantSuspended("acme", true))
        #expect(pipeline.recheck(admin, login) == .loginEnded(.suspended))
        let backup = Identity.backup(in: admin.tenant)
        #expect(pipeline.admit(backup, pipeline.status(of: backup), write) == nil)
        #expect(usage == TenantUsage())
    }

    @Test(arguments: [RequestCost.Billing.enforced, .paced, .indirect, .exempt])
    func aFinalChargeLimitsTheNextRequest(_ billing: RequestCost.Billing) {
        let limit = Quotas([.writeBytesPerSecond: 100_000])
        broker.change(.quotasSet(admin.tenant, user: nil, limit, removed: []))
        pipeline.charge(admin, storedBytes: 1 << 20)
        var cost = write
        cost.billing = billing
        let isAdmitted = pipeline.admit(admin, pipeline.status(of: admin), cost) == nil
        #expect(isAdmitted == [.paced, .exempt].contains(billing))
        #expect(usage.requests == (billing == .paced ? 1 : 0))
        #expect(usage.throttledRequests == (isAdmitted ? 0 : 1))
    }

    @Test func aBatchThatHasWaitedIsNotStoredDuringACatchUp() throws {
        try broker.create("orders", as: "acme/admin")
        var builder = BatchBuilder(attributes: BatchAttributes(codec: .gzip))
        builder.add(key: nil, value: "value", timestamp: Broker.wallTime)
        let payload = try #require(CompressionCodec.gzip.compressed(builder.records))
        let client = broker.client("acme/admin")
        try client.send(ProduceRequest(builder.batch(holding: payload), to: "orders"), version: 9)
        try fallBehind()
        client.runWorkers()
        let response: ProduceResponse = try #require(try client.answer(version: 9))
        #expect(response.topics.first?.partitions.first?.errorCode == .notLeaderOrFollower)
    }

    @Test func aWaitingShareFetchAcquiresNothingDuringACatchUp() throws {
        try broker.create("jobs", as: "acme/admin")
        let holder = try ShareClient(broker, client: broker.client("acme/admin"))
        let waiter = try ShareClient(broker, "b", client: broker.client("acme/admin"))
        try #require(try broker.client("acme/admin").write("job", to: "jobs") == .none)
        try #require(try holder.fetch() == ["0-0#1"])
        try waiter.client.send(waiter.request(wait: 10_000), version: 2)
        try fallBehind()
        holder.client.channel.disconnect()
        holder.client.settle()
        #expect((try waiter.client.answer(version: 2) as ShareFetchResponse?)?.ranges == [])
    }
}
