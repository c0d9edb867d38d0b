internal import MartletModel

/// One tenant's most recently used scripts, and the Lua state that holds their compiled forms.
struct TenantScripts: Sendable {
    static let scriptsMax = 1_000
    static let sourceBytesMax = 2 << 20

    /// What a script occupies besides its source.
    private static let overheadBytes = 384

    private let runBytesMax: Int
    private var entries: [ByteSlice: (script: Script, lastUse: UInt64)] = [:]
    private var shaOfSource: [ByteSlice: ByteSlice] = [:]
    private var sandbox: Sandbox?
    private var sourceBytes = 0

    /// The engine's count of calls when it last served this tenant.
    private(set) var lastUse: UInt64 = 0

    init(runBytesMax: Int) { self.runBytesMax = runBytesMax }

    /// A larger Lua state is discarded after its run, along with the code of evicted scripts.
    private var idleSandboxBytesMax: Int { min(4 << 20, runBytesMax / 8) }

    var count: Int { entries.count }

    var heldBytes: Int { sourceBytes + count * Self.overheadBytes + (sandbox?.heldBytes ?? 0) }

    mutating func script(sha: ByteSlice) -> Script? {
        guard let index = entries.index(forKey: sha) else { return nil }
        entries.values[index].lastUse = lastUse
        return entries.values[index].script
    }

    mutating func load(
        _ source: ByteSlice,
        budget: inout ScriptBudget
    ) throws(ScriptError) -> Script {
        if let sha = shaOfSource[source], let known = self.script(sha: sha) { return known }
        let script = try Script(source)
        guard entries[script.sha] == nil else {
            throw ScriptError("ERR a different script has the same SHA-1: change the script's text")
        }
        try openSandbox(within: budget).compile(script, budget: &budget)
        entries[script.sha] = (script, lastUse)
        shaOfSource[script.source] = script.sha
        sourceBytes += source.count
        while count > Self.scriptsMax || sourceBytes > Self.sourceBytesMax,
            let oldest = entries.values.min(by: { $0.lastUse < $1.lastUse })?.script
        {
            entries[oldest.sha] = nil
            shaOfSource[oldest.source] = nil
            sourceBytes -= oldest.source.count
        }
        return script
    }

    mutating func openSandbox(within budget: ScriptBudget) throws(ScriptError) -> Sandbox {
        guard budget.nanoseconds > 0 else { throw .outOfTime }
        if let existing = sandbox { return existing }
        let created = try Sandbox(bytesMax: runBytesMax)
        sandbox = created
        return created
    }

    /// Calls `body`, discards a spent Lua state, and also returns the change in `heldBytes`.
    mutating func use<Value>(at call: UInt64, _ body: (inout Self) -> Value) -> (Value, growth: Int)
    {
        let before = heldBytes
        lastUse = call
        let value = body(&self)
        if let used = sandbox, used.isStopped || used.heldBytes > idleSandboxBytesMax {
            sandbox = nil
        }
        return (value, heldBytes - before)
    }
}
