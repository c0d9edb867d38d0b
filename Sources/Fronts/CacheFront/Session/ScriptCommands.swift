internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletModel

/// What a transaction's queued `SCRIPT` and `EVAL` commands will change, so that its later commands see that.
struct QueuedScripts {
    fileprivate var isFlushed = false
    fileprivate var loaded: [ByteSlice: Script] = [:]

    /// The scripts that run after the last flush; this node loads them when the transaction has committed.
    private(set) var evaluated: [Script] = []

    mutating func add(_ request: Request) {
        if request.isScriptFlush { (isFlushed, loaded, evaluated) = (true, [:], []) }
        if request.keyword(1) == "load", request.count == 3, let script = try? Script(request[2]) {
            loaded[script.sha] = script
        }
    }

    mutating func add(_ script: Script) {
        if loaded.updateValue(script, forKey: script.sha) == nil { evaluated.append(script) }
    }
}

extension Request {
    fileprivate var isScriptFlush: Bool {
        keyword(1) == "flush"
            && (count == 2 || count == 3 && ["sync", "async"].contains(keyword(2)))
    }
}

/// One tenant's use of this node's script cache.
struct ScriptCommands {
    let engine: ScriptEngine
    let tenant: TenantID
    var queued = QueuedScripts()

    /// The script that a request of the `EVAL` family contains or names; a queued one is not loaded yet.
    func script(
        of command: Command,
        _ request: Request,
        isQueued: Bool
    ) throws(CommandError) -> Script {
        guard command == .evalsha || command == .evalshaRO else {
            var budget = ScriptBudget()
            return try load(request[1], &budget, isDeferred: isQueued)
        }
        guard let script = script(sha: request[1]) else {
            throw CommandError(ScriptError.noScript.text)
        }
        return script
    }

    /// Executes `SCRIPT` here; a client's next connection may reach another node, so the call repeats a change on all.
    func call(
        _ request: Request,
        _ budget: inout ScriptBudget,
        in version: RESPVersion
    ) -> Round.Call {
        var reply = RESPWriter(version)
        do throws(CommandError) {
            if let change = try execute(request, &budget, &reply) {
                return Round.Call(
                    operation: Operation(.partscript, arguments: ["0"] + change),
                    finish: { [reply] _ in reply.slice }
                )
            }
        } catch {
            reply.error(error)
        }
        return Round.Call(reply: reply.slice)
    }

    /// Writes the reply unless it throws, and returns the arguments of a `partscript` if one is needed.
    private func execute(
        _ request: Request,
        _ budget: inout ScriptBudget,
        _ reply: inout RESPWriter
    ) throws(CommandError) -> [ByteSlice]? {
        switch (request.keyword(1), request.count) {
        case ("load", 3):
            let script = try load(request[2], &budget)
            reply.bulk(script.sha)
            return [script.source]
        case ("exists", 3...):
            reply.array(request.count - 2)
            for index in 2..<request.count {
                reply.flag(script(sha: request[index]) != nil)
            }
            return nil
        case ("flush", _):
            guard request.isScriptFlush else {
                throw CommandError("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
            }
            engine.flush(tenant)
            reply.ok()
            return []
        case ("kill", 2): throw CommandError(ScriptError.notBusy.text)
        case ("load", _), ("exists", _), ("kill", _):
            throw .arity(of: "script|\(request.excerpt(1).lowercased())")
        default:
            throw CommandError(
                "ERR unknown subcommand '\(request.excerpt(1))'. The cache serves LOAD, EXISTS, FLUSH and KILL."
            )
        }
    }

    /// A script that fails to load is missing afterwards, like one that was evicted.
    func load(_ scripts: [Script], _ budget: inout ScriptBudget) {
        for script in scripts { _ = try? load(script.source, &budget) }
    }

    private func script(sha: ByteSlice) -> Script? {
        if !queued.loaded.isEmpty, sha.count == 40,
            let script = queued.loaded[ByteSlice(sha.text.lowercased())]
        {
            return script
        }
        return queued.isFlushed ? nil : engine.script(sha: sha, of: tenant)
    }

    private func load(
        _ source: ByteSlice,
        _ budget: inout ScriptBudget,
        isDeferred: Bool = false
    ) throws(CommandError) -> Script {
        do throws(ScriptError) {
            if isDeferred { return try Script(source) }
            return try engine.load(source, for: tenant, budget: &budget)
        } catch {
            throw CommandError(error.text)
        }
    }
}
