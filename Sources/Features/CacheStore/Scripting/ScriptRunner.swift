internal import MartletBytes
internal import MartletCacheScripts
internal import MartletController
public import MartletRESPWire

/// Decides which keys the operations of a unit with scripts can reach, and tracks what they write.
protocol ScriptScope: AnyObject {
    /// Precedes each operation of the unit, which does not run if this throws.
    func begin(_ operation: Operation) throws(CommandError)

    /// Precedes each use of a key by a script.
    func admit(_ command: Command, _ access: Command.Access, on key: CacheKey) throws(CommandError)
    func keys(matching pattern: ByteSlice, in database: UInt8) throws(CommandError) -> [ByteSlice]
}

/// Executes the operations of a unit with scripts on a store, and serves their `redis.call`.
struct ScriptRunner {
    /// Converts the time of scripts to `Store.workBytes`.
    private static let workBytesPerNanosecond = 3

    /// Shared by the unit's scripts.
    var budget = ScriptBudget()

    /// The error of the first script that has exceeded a limit.
    private(set) var stopReply: ByteSlice?
    private(set) var surcharge = Surcharge.zero

    /// What `TIME` tells the current script.
    private var microseconds: Int64 = 0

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
        guard operation.isScript else {
            return store.execute(operation, of: tenant, now: now, scripts: engine, reply: &reply)
        }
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

    private mutating func run(
        _ script: Script,
        as operation: Operation,
        budget: inout ScriptBudget,
        reply: inout RESPWriter
    ) {
        guard operation.isWrite || !script.declaresWrites else {
            return reply.error(ScriptError.declaresWrites.text)
        }
        microseconds = engine.nextMicrosecond(from: now)
        let (start, mayWrite) = (reply.count, operation.isWrite && !script.isReadOnly)
        let keys = 3..<3 + operation.uses.count
        var database = operation.database
        var owed = Surcharge(requests: -1, writtenBytes: -operation.paidBytes)
        let outcome = engine.run(
            script,
            operation.request,
            keys: keys,
            for: tenant,
            budget: &budget,
            reply: &reply
        ) {
            request,
            reply in
            do throws(CommandError) {
                try call(request, in: &database, mayWrite: mayWrite, owed: &owed, reply: &reply)
            } catch {
                reply.error(error)
            }
        }
        surcharge.add(owed)
        if case .stopped = outcome, stopReply == nil {
            stopReply = reply.slice[start..<reply.count].compacted
        }
    }

    /// Writes the reply, unless it throws.
    private func call(
        _ request: Request,
        in database: inout UInt8,
        mayWrite: Bool,
        owed: inout Surcharge,
        reply: inout RESPWriter
    ) throws(CommandError) {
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
            store.execute(command, request, on: key, of: tenant, now: now, reply: &reply)
        case .keys where command != .watch, .pairs, .compound:
            for (index, access) in try command.keys(in: request) {
                try scope.admit(command, access, on: CacheKey(request[index], database: database))
            }
            store.execute(
                command,
                request,
                inDatabase: database,
                of: tenant,
                now: now,
                reply: &reply
            )
        default: try callWithoutKeys(command, request, in: &database, reply: &reply)
        }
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
        case .dbsize: reply.integer(try scope.keys(matching: "*", in: database).count)
        case .keys:
            reply.bulks(try scope.keys(matching: ScanOptions.pattern(request[1]), in: database))
        case .scan:
            // One page has all keys, whatever the cursor, which the protocol allows.
            _ = try ScanOptions.cursor(request[1])
            let options = try ScanOptions(request, of: .scan)
            guard options.type == "any" else {
                throw CommandError("ERR a script cannot use SCAN with TYPE")
            }
            let keys = try scope.keys(matching: options.pattern, in: database)
            reply.array(2)
            reply.text("0")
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
