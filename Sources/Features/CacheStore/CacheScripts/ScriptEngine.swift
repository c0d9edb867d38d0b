public import MartletController
public import MartletFormats
public import MartletModel
public import MartletStorage
internal import Synchronization

/// The CPU time that remains for the scripts of one command or transaction.
public struct ScriptBudget: Sendable {
    public static let milliseconds: Int64 = 100

    /// The most time in commands that can be exempt, in case their work is underestimated.
    static let exemptMilliseconds: Int64 = 1_000

    private let total: Int64
    var nanoseconds: Int64
    var exemptNanoseconds = exemptMilliseconds * 1_000_000

    public init(milliseconds: Int64 = ScriptBudget.milliseconds) {
        total = milliseconds * 1_000_000
        nanoseconds = total
    }

    public var spentNanoseconds: UInt64 { UInt64(clamping: total - nanoseconds) }
}

public enum ScriptOutcome: Sendable {
    case returned

    /// The script raised an error.
    case failed

    /// The script reached the limit on time or memory, at a point that it could not foresee.
    case stopped
}

/// Caches and runs the Lua scripts of a node's tenants, one at a time.
public final class ScriptEngine: Sendable {
    /// Executes a script's command and writes exactly one reply; it must not use the engine.
    ///
    /// It returns whether the command's time is exempt from the script's budget.
    public typealias Executor = (Request, inout RESPWriter) -> Bool

    private final class Times: Sendable {
        let lastMicrosecond = Mutex<Int64>(0)
    }

    private struct State: Sendable {
        let runBytesMax: Int
        var tenants: [TenantID: TenantScripts] = [:]
        var heldBytes = 0
        var calls: UInt64 = 0

        mutating func remove(_ tenant: TenantID) {
            heldBytes -= tenants.removeValue(forKey: tenant)?.heldBytes ?? 0
        }

        mutating func use<Value>(
            _ tenant: TenantID,
            _ body: (inout TenantScripts) -> Value
        ) -> Value {
            calls += 1
            let limit = runBytesMax
            let (value, growth) = tenants[tenant, default: TenantScripts(runBytesMax: limit)].use(
                at: calls,
                body
            )
            heldBytes += growth
            while heldBytes > limit / 2,
                let oldest = tenants.min(by: { $0.value.lastUse < $1.value.lastUse })
            {
                remove(oldest.key)
            }
            return value
        }
    }

    /// The memory of a running script.
    ///
    /// Between runs all tenants may hold half as much, beyond which the least recently active loses its scripts.
    public let runBytesMax: Int

    private let state: Mutex<State>
    private let times: Times

    /// What the tenants hold, and `runBytesMax` while Lua runs; it changes only under the lock.
    private let charge: PoolCharge

    /// Takes its limits from the memory of the whole node; it never tells a time that `sibling` has told.
    public init(
        nodeBytes: Int = .max,
        in pool: MemoryPool? = nil,
        beside sibling: ScriptEngine? = nil
    ) {
        charge = PoolCharge(to: pool ?? MemoryPools().requests)
        times = sibling?.times ?? Times()
        let limit = min(64 << 20, nodeBytes / 16)
        runBytesMax = limit
        state = Mutex(State(runBytesMax: limit))
    }

    /// A time for one script that is later than the previous one's, unless the clock has been set back.
    ///
    /// Rate limiters name a request by it, and many scripts run on one reading of the clock.
    public func nextMicrosecond(from milliseconds: Int64) -> Int64 {
        times.lastMicrosecond.withLock { last in
            let reading = milliseconds * 1_000
            last = (0..<1_000_000).contains(last - reading) ? last + 1 : reading
            return last
        }
    }

    /// Compiles and caches a script, unless it is cached already.
    public func load(
        _ source: ByteSlice,
        for tenant: TenantID,
        budget: inout ScriptBudget
    ) throws(ScriptError) -> Script {
        let result = use(tenant, reserving: runBytesMax) { scripts -> Result<Script, ScriptError> in
            do throws(ScriptError) {
                return .success(try scripts.load(source, budget: &budget))
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
    }

    public func load(_ source: ByteSlice, for tenant: TenantID) throws(ScriptError) -> Script {
        var budget = ScriptBudget()
        return try load(source, for: tenant, budget: &budget)
    }

    /// The cached script with this SHA-1, whose digits may be in either case.
    public func script(sha: ByteSlice, of tenant: TenantID) -> Script? {
        guard sha.count == 40 else { return nil }
        return use(tenant) {
            $0.script(sha: sha) ?? $0.script(sha: ByteSlice(sha.text.lowercased()))
        }
    }

    public func flush(_ tenant: TenantID) {
        state.withLock { state in
            state.remove(tenant)
            charge.set(state.heldBytes)
        }
    }

    public func usage(of tenant: TenantID) -> (scripts: Int, bytes: Int) {
        state.withLock { ($0.tenants[tenant]?.count ?? 0, $0.tenants[tenant]?.heldBytes ?? 0) }
    }

    /// Runs a script, which need not be cached, and writes exactly one reply.
    ///
    /// `KEYS` holds the request's arguments at `keys`, and `ARGV` those that follow. A `seed` other
    /// than zero determines the numbers of `math.random`.
    @discardableResult
    public func run(
        _ script: Script,
        _ request: Request,
        keys: Range<Int>,
        for tenant: TenantID,
        seed: UInt64 = 0,
        budget: inout ScriptBudget,
        reply: inout RESPWriter,
        execute: Executor
    ) -> ScriptOutcome {
        use(tenant, reserving: runBytesMax) { scripts -> ScriptOutcome in
            do throws(ScriptError) {
                let sandbox = try scripts.openSandbox(within: budget)
                let result = try sandbox.run(
                    script,
                    request,
                    keys: keys,
                    version: reply.version,
                    seed: seed,
                    budget: &budget,
                    execute: execute
                )
                reply.encoded(result)
                return .returned
            } catch {
                reply.error(error.text)
                return error.isLimit ? .stopped : .failed
            }
        }
    }

    private func use<Value: Sendable>(
        _ tenant: TenantID,
        reserving byteCount: Int = 0,
        _ body: (inout TenantScripts) -> Value
    ) -> Value {
        state.withLock { state in
            charge.set(state.heldBytes + byteCount)
            defer { charge.set(state.heldBytes) }
            return state.use(tenant, body)
        }
    }
}
