public import MartletController
public import MartletFormats
internal import MartletModel

/// Executes one unit, which is a command, a script or a transaction, in any home.
struct Executor {
    /// Converts the time of scripts to `Store.workBytes`.
    private static let workBytesPerNanosecond = 3

    /// The work of a script's command for each key, or without any, beside what the store counts.
    private static let workBytesPerKey = 1_024

    /// Set once the unit has exceeded a limit or needs another home; the caller must then undo it.
    var refusal: CommandError? { guarded.refusal }
    private(set) var surcharge = Surcharge.zero

    /// Shared by the unit's scripts.
    private var budget = ScriptBudget()

    /// What `TIME` tells the current script.
    private var microseconds: Int64 = 0

    /// The work of the scripts' commands; up to the limit of a unit, their time is exempt from `budget`.
    private var calledWork = 0

    private let engine: ScriptEngine
    private let store: Store
    private let tenant: TenantID
    private let isFinalized: Bool
    private let now: Int64
    private let guarded: GuardedScope

    init(
        for batch: Batch,
        on store: Store,
        in scope: any KeyScope,
        scripts: ScriptEngine,
        now: Int64
    ) {
        (engine, self.store, self.now) = (scripts, store, now)
        (tenant, isFinalized) = (batch.tenant, batch.isFinalized)
        guarded = GuardedScope(scope, for: batch)
    }

    /// Runs the operations within the limits of a unit, and appends the length of each reply.
    ///
    /// A unit ends at a `checkversion` that fails, and its other operations get null. Of the writes
    /// to strings and hashes, the limits stop either all or none.
    mutating func execute(
        _ unit: ArraySlice<Operation>,
        reply: inout RESPWriter,
        lengths: inout [Int]
    ) {
        var isAborted = false
        let (store, formerWork, formerBytes) = (store, store.workBytes, store.generatedBytes)
        let hasLargeOffsets = unit.reduce(0) { $0 + store.paddedLength($1) } > Batch.workBytesMax
        if hasLargeOffsets, store.paddingWithoutEviction(unit) > Batch.softWorkBytes {
            guarded.refusal = .tooMuchWork
        }
        store.defersEviction = hasLargeOffsets
        store.unitStartWork = formerWork
        defer { (store.defersEviction, store.unitStartWork) = (false, nil) }
        for operation in unit {
            let (start, maySkip) = (reply.count, !operation.isWrite || operation.isScript)
            let isReplyFull = start > store.replyBytesMax
            // What such a write takes would not reach the client.
            if isReplyFull, !maySkip,
                operation.command.access(for: operation.request).contains(.read)
            {
                guarded.refusal = refusal ?? .replyTooLarge
            }
            if let refusal {
                reply.error(refusal)
            } else if isAborted {
                reply.null()
            } else if isReplyFull, maySkip {
                reply.error(.replyTooLarge)
            } else if store.workBytes &- formerWork > Batch.workBytesMax, maySkip {
                reply.error(.tooMuchWork)
            } else {
                do throws(CommandError) { try execute(operation, reply: &reply) } catch {
                    reply.error(error)
                }
                store.workBytes &+= reply.count - start
            }
            if operation.command == .checkversion, reply.bytes[start + 1] != UInt8(ascii: "1") {
                isAborted = true
            }
            lengths.append(reply.count - start)
        }
        surcharge.writtenBytes += store.generatedBytes &- formerBytes
    }

    /// Writes the reply, unless it throws.
    private mutating func execute(
        _ operation: Operation,
        reply: inout RESPWriter
    ) throws(CommandError) {
        guarded.begin(operation)
        switch operation.command {
        case .keyversion: reply.integer(guarded.scope.version(of: operation.keys[0]))
        case .checkversion:
            let version = try operation.request.integer(2)
            reply.flag(guarded.scope.isUnchanged(operation.keys[0], since: version))
        case .flushdb, .flushall:
            try guarded.clear(operation.command == .flushdb ? operation.database : nil)
            reply.ok()
        case .usage: guarded.scope.usage().write(to: &reply)
        case _ where operation.isScript: run(operation, reply: &reply)
        default:
            if let key = operation.key {
                try guarded.scope.load(key, for: operation.command.signature.access)
            } else {
                for (key, access) in operation.uses { try guarded.scope.load(key, for: access) }
            }
            try execute(loaded: operation, reply: &reply)
        }
    }

    private func execute(loaded operation: Operation, reply: inout RESPWriter) throws(CommandError)
    {
        let (command, request, database) = (
            operation.command, operation.request, operation.database
        )
        guard isFinalized || !command.needsFinalizedUpgrade else { throw .upgradeNotFinalized }
        if let key = operation.key {
            return store.execute(command, request, on: key, of: tenant, now: now, reply: &reply)
        }
        switch command {
        case .ping where request.count > 2: throw .arity(of: command.name)
        case .ping: request.count == 1 ? reply.status("PONG") : reply.bulk(request[1])
        case .dbsize, .keys, .scan, .randomkey: try guarded.list(operation, reply: &reply)
        default:
            store.execute(
                command,
                request,
                inDatabase: database,
                of: tenant,
                now: now,
                reply: &reply,
                reach: guarded.load
            )
        }
    }

    private mutating func run(_ operation: Operation, reply: inout RESPWriter) {
        var remaining = budget
        do throws(ScriptError) {
            let script =
                if let script = operation.script { script } else {
                    try engine.load(operation.request[1], for: tenant, budget: &remaining)
                }
            guard operation.isWrite || !script.declaresWrites else { throw .declaresWrites }
            run(script, as: operation, budget: &remaining, reply: &reply)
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
        microseconds = engine.nextMicrosecond(from: now)
        let (start, mayWrite) = (reply.count, operation.isWrite && !script.isReadOnly)
        let keys = 3..<3 + operation.keyCount
        var database = operation.database
        var owed = Surcharge(requests: -1, writtenBytes: -operation.paidBytes)
        var (work, uncountedWork) = (calledWork, 0)
        let outcome = engine.run(
            script,
            operation.request,
            keys: keys,
            for: tenant,
            budget: &budget,
            reply: &reply
        ) { request, reply in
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
        if case .stopped = outcome, refusal == nil {
            guarded.refusal = CommandError(reply: reply.slice.dropping(start))
        }
    }

    /// Serves `redis.call`; it writes the reply and returns the number of keys, or one for none, unless it throws.
    private func call(
        _ request: Request,
        in database: inout UInt8,
        mayWrite: Bool,
        owed: inout Surcharge,
        reply: inout RESPWriter
    ) throws(CommandError) -> Int {
        if let refusal { throw refusal }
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
        switch command {
        case .echo: reply.bulk(request[1])
        case .time:
            let (seconds, rest) = microseconds.quotientAndRemainder(dividingBy: 1_000_000)
            reply.bulks([seconds, rest].map { ByteSlice(String($0)) })
        case .select:
            database = try request.database(1)
            reply.ok()
        case .publish, .spublish:
            guard mayWrite else { throw CommandError(ScriptError.writeInReadOnly.text) }
            guard isFinalized else { throw .upgradeNotFinalized }
            try guarded.authorize(.write, on: request[1])
            owed.writtenBytes += request.byteCount
            owed.messages.append(request.compacted.arguments)
            store.charge(bytes: Batch.workBytesMax / Batch.replyBytesMax * request.byteCount)
            reply.integer(store.audience?.receiverCount(of: request, in: tenant) ?? 0)
        // No copy has a script's writes before it ends.
        case .wait: reply.integer(0)
        case .waitaof: reply.encoded("*2\r\n:0\r\n:0\r\n")
        case .watch, .flushdb, .flushall: throw CommandError(ScriptError.notAllowed.text)
        case _
        where signature.target == .script || signature.target == .connection && command != .ping:
            throw CommandError(ScriptError.notAllowed.text)
        default:
            let operation = try Operation(command, request, database: database)
            for (key, access) in operation.uses { try guarded.load(key, for: access) }
            try execute(loaded: operation, reply: &reply)
            return max(1, operation.keyCount)
        }
        return 1
    }
}

extension Store {
    /// The length to which a valid `SETRANGE` pads a shorter string; zero for other operations.
    fileprivate func paddedLength(_ operation: Operation) -> Int {
        let request = operation.request
        guard operation.command == .setrange, let offset = request[2].integer, !request[3].isEmpty
        else { return 0 }
        let room = min(stringBytesMax, entryBytesMax - request[1].count) - request[3].count
        return offset > 0 && offset <= room ? Int(offset) : 0
    }

    /// The most that a unit can pad, given that a string keeps its length until another kind of write.
    fileprivate func paddingWithoutEviction(_ unit: ArraySlice<Operation>) -> Int {
        var lengths: [CacheKey: Int] = [:]
        var total = 0
        for operation in unit where operation.isWrite {
            guard let key = operation.key else {
                lengths = [:]
                continue
            }
            let length = lengths[key] ?? 0
            let padding = max(0, paddedLength(operation) - length)
            lengths[key] = operation.command == .setrange ? length + padding : nil
            total += padding
        }
        return total
    }
}

extension ScriptEngine {
    /// Executes `partscript`, which loads the source after the partition, or without one forgets all.
    public func apply(_ request: Request, for tenant: TenantID) {
        if request.count > 2 { _ = try? load(request[2], for: tenant) } else { flush(tenant) }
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

extension CommandError {
    fileprivate static let upgradeNotFinalized = CommandError(
        "ERR not executed: this command needs every node upgraded, and the upgrade finalized"
    )
}
