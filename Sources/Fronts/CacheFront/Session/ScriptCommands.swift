internal import MartletBytes
internal import MartletCacheScripts
internal import MartletCacheStore
internal import MartletController
internal import MartletRESPWire

/// One tenant's use of this node's script cache.
struct ScriptCommands {
    let engine: ScriptEngine
    let tenant: TenantID

    /// The script that a request of the `EVAL` family contains or names.
    func script(of command: Command, _ request: Request) throws(CommandError) -> Script {
        guard command == .evalsha || command == .evalshaRO else { return try load(request[1]) }
        guard let script = engine.script(sha: request[1], of: tenant) else {
            throw CommandError(ScriptError.noScript.text)
        }
        return script
    }

    /// Executes `SCRIPT` here, and writes the reply unless it throws.
    ///
    /// It returns the arguments of the `partscript` that repeats it on other nodes, if one is needed.
    func execute(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) -> [ByteSlice]?
    {
        switch (request.keyword(1), request.count) {
        case ("load", 3):
            let script = try load(request[2])
            reply.bulk(script.sha)
            return [script.source]
        case ("exists", 3...):
            reply.array(request.count - 2)
            for index in 2..<request.count {
                reply.flag(engine.script(sha: request[index], of: tenant) != nil)
            }
            return nil
        case ("flush", let count):
            guard count == 2 || count == 3 && ["sync", "async"].contains(request.keyword(2)) else {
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

    private func load(_ source: ByteSlice) throws(CommandError) -> Script {
        do throws(ScriptError) {
            return try engine.load(source, for: tenant)
        } catch {
            throw CommandError(error.text)
        }
    }
}
