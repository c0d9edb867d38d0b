internal import MartletBytes
internal import MartletCacheScripts
internal import MartletController
public import MartletRESPWire

/// Decides which keys the operations of a unit with scripts can reach, and executes their commands.
///
/// A function with a `reply` writes exactly one.
protocol ScriptScope: AnyObject {
    /// Precedes each operation of the unit, which does not run if this throws.
    func begin(_ operation: Operation) throws(CommandError)

    /// Precedes each use of a key by a script.
    func admit(_ command: Command, _ access: Command.Access, on key: CacheKey) throws(CommandError)
    func execute(_ command: Command, _ request: Request, on key: CacheKey, reply: inout RESPWriter)

    /// Takes a command that can have several keys.
    func execute(
        _ command: Command,
        _ request: Request,
        in database: UInt8,
        reply: inout RESPWriter
    )
    func keys(matching pattern: ByteSlice, in database: UInt8) throws(CommandError) -> [ByteSlice]
    func countKeys(in database: UInt8) throws(CommandError) -> Int
    func scan(
        _ plan: ScanPlan,
        in database: UInt8
    ) throws(CommandError) -> (cursor: UInt64, keys: [ByteSlice])
}

/// Executes the operations of a unit with scripts on a store, and serves their `redis.call`.
struct ScriptRunner {
    /// What makes a unit's scripts issue the same commands each time they run.
    struct Inputs {
        /// Zero for different random numbers each time.
        var seed: UInt64 = 0

        /// What `TIME` has told each script so far; it is recorded only with a seed.
        var microseconds: [Int64] = []
    }

    /// Converts the time of scripts to `Store.workBytes`.
    private static let workBytesPerNanosecond = 3

    /// The work of a script's command for each key, or without any, beside what the store counts.
    private static let workBytesPerKey = 1_024

    var inputs = Inputs()

    /// Shared by the unit's scripts.
    private var budget = ScriptBudget()

    /// The error of the first script that has exceeded a limit.
    private(set) var stopReply: ByteSlice?
    private(set) var surcharge = Surcharge.zero

    /// What `TIME` tells the current script.
    private var microseconds: Int64 = 0
    private var scriptCount = 0

    /// The work of the scripts' commands; up to the limit of a unit, their time is exempt from `budget`.
    private var calledWork = 0

    private let engine: ScriptEngine
    private let store: Store
    private let tenant: TenantID
    private let now: Int64
    private let scope: any ScriptScope

    init(
        _ engine: ScriptEngine,
        on store: Store,
        for tenant: TenantID,
        now: Int64,
        scope: any ScriptScope
    ) {
        self.engine = engine
        self.store = store
        self.tenant = tenant
        self.now = now
        self.scope = scope
    }

    /// Writes exactly one reply; without `script`, the source is the operation's first argument.
    mutating func execute(_ operation: Operation, script: Script? = nil, reply: inout RESPWriter) {
        do throws(CommandError) { try scope.begin(operation) } catch { return reply.error(error) }
        let formerBytes = store.generatedBytes
        defer { surcharge.writtenBytes += store.generatedBytes &- formerBytes }
        guard operation.isScript else { return executeCommand(operation, reply: &reply) }
        var remaining = budget
        do throws(ScriptError) {
            if let script {
                run(script, as: operation, budget: &remaining, reply: &reply)
            } else {
                let script = try engine.load(operation.request[1], for: tenant, budget: &remaining)
                run(script, as: operation, budget: &remaining, reply: &reply)
            }
        } catch {
            reply.error(error.text)
        }
        let spent = Int(remaining.spentNanoseconds - budget.spentNanoseconds)
        store.workBytes &+= spent * Self.workBytesPerNanosecond
        budget = remaining
    }

    private func executeCommand(_ operation: Operation, reply: inout RESPWriter) {
        if let key = operation.key {
            scope.execute(operation.command, operation.request, on: key, reply: &reply)
        } else if operation.isOnPartition {
            store.execute(operation, of: tenant, now: now, scripts: engine, reply: &reply)
        } else {
            scope.execute(
                operation.command,
                operation.request,
                in: operation.database,
                reply: &reply
            )
        }
    }

    /// Sets the time of the next script, and returns its seed.
    private mutating func beginScript() -> UInt64 {
        defer { scriptCount += 1 }
        if scriptCount < inputs.microseconds.count {
            microseconds = inputs.microseconds[scriptCount]
        } else {
            microseconds = engine.nextMicrosecond(from: now)
            if inputs.seed != 0 { inputs.microseconds.append(microseconds) }
        }
        return inputs.seed == 0 ? 0 : (inputs.seed &+ 2 * UInt64(scriptCount)) | 1
    }

    private mutating func run(
        _ script: Script,
        as operation: Operation,
        budget: inout ScriptBudget,
        reply: inout RESPWriter
    ) {
        guard operation.isWrite || !script.declaresWrites else {
            return reply.error(ScriptError.declaresWrites.text)
        }
        let seed = beginScript()
        let (start, mayWrite) = (reply.count, operation.isWrite && !script.isReadOnly)
        let keys = 3..<3 + operation.uses.count
        var database = operation.database
        var owed = Surcharge(requests: -1, writtenBytes: -operation.paidBytes)
        var (work, uncountedWork) = (calledWork, 0)
        let outcome = engine.run(
            script,
            operation.request,
            keys: keys,
            for: tenant,
            seed: seed,
            budget: &budget,
            reply: &reply
        ) {
            request,
            reply in
            let formerWork = store.workBytes
            var keyCount = 1
            do throws(CommandError) {
                keyCount = try call(
                    request,
                    in: &database,
                    mayWrite: mayWrite,
                    owed: &owed,
                    reply: &reply
                )
            } catch {
                reply.error(error)
                // A command may fail after it has gone through all of its arguments.
                keyCount = request.count
            }
            let ownWork = keyCount * Self.workBytesPerKey + request.byteCount + reply.count
            uncountedWork += ownWork
            work += ownWork + (store.workBytes &- formerWork)
            return work <= Batch.workBytesMax
        }
        calledWork = work
        store.workBytes &+= uncountedWork
        surcharge.add(owed)
        if case .stopped = outcome, stopReply == nil {
            stopReply = reply.slice[start..<reply.count].compacted
        }
    }

    /// Writes the reply and returns the number of keys, or one for none, unless it throws.
    private func call(
        _ request: Request,
        in database: inout UInt8,
        mayWrite: Bool,
        owed: inout Surcharge,
        reply: inout RESPWriter
    ) throws(CommandError) -> Int {
        guard let command = Command(request), !command.isInternal else {
            throw CommandError(ScriptError.unknownCommand.text)
        }
        let signature = command.signature
        guard signature.accepts(argumentCount: request.count) else {
            throw CommandError(ScriptError.arity.text)
        }
        guard mayWrite || !signature.access.contains(.write) else {
            throw CommandError(ScriptError.writeInReadOnly.text)
        }
        owed.requests += 1
        if signature.access.contains(.write) { owed.writtenBytes += request.byteCount }
        switch signature.target {
        case .key:
            let key = CacheKey(request[1], database: database)
            try scope.admit(command, command.access(for: request), on: key)
            scope.execute(command, request, on: key, reply: &reply)
        case .keys where command != .watch, .pairs, .compound:
            let uses = try command.keys(in: request)
            for (index, access) in uses {
                try scope.admit(command, access, on: CacheKey(request[index], database: database))
            }
            scope.execute(command, request, in: database, reply: &reply)
            return uses.count
        default: try callWithoutKeys(command, request, in: &database, reply: &reply)
        }
        return 1
    }

    private func callWithoutKeys(
        _ command: Command,
        _ request: Request,
        in database: inout UInt8,
        reply: inout RESPWriter
    ) throws(CommandError) {
        switch command {
        case .ping where request.count > 2: throw .arity(of: command.name)
        case .ping where request.count == 1: reply.status("PONG")
        case .ping, .echo: reply.bulk(request[1])
        case .time:
            let (seconds, rest) = microseconds.quotientAndRemainder(dividingBy: 1_000_000)
            reply.bulks([seconds, rest].map { ByteSlice(String($0)) })
        case .select:
            database = try request.database(1)
            reply.ok()
        case .dbsize: reply.integer(try scope.countKeys(in: database))
        case .keys:
            reply.bulks(try scope.keys(matching: ScanOptions.pattern(request[1]), in: database))
        case .scan:
            let plan = try ScanPlan(request)
            guard plan.options.type == "any" else {
                throw CommandError("ERR a script cannot use SCAN with TYPE")
            }
            let (cursor, keys) = try scope.scan(plan, in: database)
            reply.array(2)
            reply.text(String(cursor))
            reply.bulks(keys)
        default: throw CommandError(ScriptError.notAllowed.text)
        }
    }
}

extension ScriptEngine {
    /// Executes `partscript`, which loads the source after the partition, or without one forgets all.
    func apply(_ request: Request, for tenant: TenantID, reply: inout RESPWriter) {
        do throws(ScriptError) {
            if request.count > 2 { _ = try load(request[2], for: tenant) } else { flush(tenant) }
            reply.ok()
        } catch {
            reply.error(error.text)
        }
    }
}

extension Request {
    /// An argument as the number of a database.
    public func database(_ index: Int) throws(CommandError) -> UInt8 {
        guard let number = UInt8(exactly: try integer(index)), number < CacheKey.databaseCount
        else {
            throw CommandError("ERR DB index is out of range")
        }
        return number
    }
}
