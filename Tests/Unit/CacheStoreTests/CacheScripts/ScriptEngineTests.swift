import MartletCacheStore
import MartletController
import MartletFormats
import MartletModel
import MartletStorage
import Testing

struct ScriptEngineTests {
    private let engine = ScriptEngine()

    @Test func tenantsHaveSeparateCachesWithinOneLimit() throws {
        let source = ByteSlice([UInt8](repeating: UInt8(ascii: " "), count: 250_000))
        let sha = try engine.load(source, for: TenantID(1)).sha
        #expect(engine.script(sha: sha, of: TenantID(2)) == nil)
        let tenants = (1...150).map { TenantID($0) }
        for tenant in tenants { _ = try engine.load(source, for: tenant) }
        engine.flush(TenantID(149))
        let counts = [1, 148, 149, 150].map { engine.usage(of: TenantID($0)).scripts }
        #expect(counts == [0, 1, 0, 1])
    }

    @Test func scriptsChargeTheirPool() throws {
        let (pool, tenant) = (MemoryPools().requests, TenantID(1))
        let engine = ScriptEngine(in: pool)
        _ = try engine.load("return 1", for: tenant)
        #expect(pool.usedBytes > 0 && pool.usedBytes == engine.usage(of: tenant).bytes)
        engine.flush(tenant)
        #expect(pool.usedBytes == 0)
    }

    @Test func oneBudgetCoversSeveralScripts() throws {
        var budget = ScriptBudget()
        let sources: [ByteSlice] = ["return 1", "error()", "while true do end", "return 1"]
        let outcomes = try sources.map { try run($0, budget: &budget) }
        #expect(outcomes == [.returned, .failed, .stopped, .stopped])
    }

    /// The keys collide only once the table grows, which then takes one step of many seconds.
    @Test func theWatchdogEndsALongStep() throws {
        var budget = ScriptBudget()
        let source: ByteSlice = """
            local t = {}
            for high = 0, 4 do
                for low = 1, 16000 do t[2^52 + high * (2^32 - 1) + low * (2^17 - 1)] = 1 end
            end
            """
        let outcome = try run(source, budget: &budget)
        #expect(outcome == .stopped && budget.spentNanoseconds < 1_000_000_000)
    }

    private func run(_ source: ByteSlice, budget: inout ScriptBudget) throws -> ScriptOutcome {
        var reply = RESPWriter()
        let script = try Script(source)
        return engine.run(
            script,
            Request(),
            keys: 0..<0,
            for: .default,
            budget: &budget,
            reply: &reply
        ) {
            $1.ok()
            return false
        }
    }
}
