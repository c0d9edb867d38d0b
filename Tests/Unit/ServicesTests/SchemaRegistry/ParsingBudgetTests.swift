import MartletController
import MartletNodeRuntime
import Testing

@testable import MartletServices

struct ParsingBudgetTests {
    private let budget = ParsingBudget(limitBytes: 900 * ParsingBudget.bytesPerTextByte)

    private func reserve(_ textBytes: Int, tenant: UInt32) async -> [QueuedBudget.Lease] {
        await budget.reserve(textBytes: textBytes, for: TenantID(tenant))
    }

    @Test func aTenantWaitsAtHalfOfTheBudgetAndOthersPass() async {
        var held: [QueuedBudget.Lease] = []
        for _ in 0..<9 { held += await reserve(50, tenant: 1) }
        async let late = reserve(50, tenant: 1)
        while budget.memory.waitingCount == 0 { await Task.yield() }
        held += await reserve(50, tenant: 2)
        #expect(budget.memory.waitingCount == 1 && held.count == 10)
        held = []
        held = await late
        #expect(held.count == 1)
    }

    @Test func largeRequestsRunOneAtATimeBesideSmallOnes() async {
        var held = await reserve(2_000, tenant: 1)
        async let late = reserve(2_000, tenant: 2)
        while budget.largeRequests.waitingCount == 0 { await Task.yield() }
        held += await reserve(50, tenant: 3)
        #expect(budget.largeRequests.waitingCount == 1 && held.count == 3)
        held = []
        held = await late
        #expect(held.count == 2)
    }

    @Test func aSchemaThatTheNodeCannotParseIsRejected() async throws {
        let registry = Registry()
        let field = #"{"name":"a","type":"int","doc":"\#(String(repeating: "x", count: 3_600))"}"#
        try await registry.register(record(field), "stored")
        registry.parsing = budget
        #expect(
            await failure { try await registry.register(record(field), "s") } == .schemaTooLarge
        )
        #expect(try await registry.register(record(field), "stored") == [1, 1])
    }

    @Test func referencesCountTowardsTheSizeOfASchema() async throws {
        let registry = Registry()
        let field = #"{"name":"a","type":"int","doc":"\#(String(repeating: "x", count: 2_000))"}"#
        try await registry.register(record(field, name: "Part"), "part")
        let whole = record(
            field,
            references: [SchemaReference(name: "Part", subject: SubjectName("part"), version: 1)]
        )
        try await registry.register(whole, "stored")
        registry.parsing = budget
        #expect(await failure { try await registry.register(whole, "s") } == .schemaTooLarge)
        #expect(try await registry.register(whole, "stored") == [1, 2])
    }
}
