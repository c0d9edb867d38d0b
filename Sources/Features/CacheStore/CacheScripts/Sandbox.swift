internal import MartletCLua
internal import MartletFormats
internal import MartletModel

/// One tenant's Lua state; it is used only under `ScriptEngine`'s lock.
final class Sandbox: @unchecked Sendable {
    private static let keptBufferBytes = 16 << 10

    private let handle: OpaquePointer
    private let bytesMax: Int
    private var parser: RequestParser
    private var writer = RESPWriter()

    /// Set while a script runs.
    private var execute: ScriptEngine.Executor?

    /// Whether a script has reached a limit, after which the state must be discarded.
    private(set) var isStopped = false

    init(bytesMax: Int) throws(ScriptError) {
        guard let handle = martlet_lua_open(bytesMax) else { throw .outOfMemory(bytesMax) }
        self.handle = handle
        self.bytesMax = bytesMax
        parser = RequestParser(requestBytesMax: bytesMax)
    }

    deinit { martlet_lua_close(handle) }

    var heldBytes: Int { martlet_lua_used_bytes(handle) + parser.heldBytes + writer.bytes.capacity }

    func compile(_ script: Script, budget: inout ScriptBudget) throws(ScriptError) {
        _ = try perform(martlet_lua_job(), with: script, budget: &budget)
    }

    /// Returns the encoded reply.
    func run(
        _ script: Script,
        _ request: Request,
        keys: Range<Int>,
        version: RESPVersion,
        seed: UInt64,
        budget: inout ScriptBudget,
        execute: ScriptEngine.Executor
    ) throws(ScriptError) -> ByteSlice {
        pass(keys, of: request)
        pass(keys.upperBound..<request.count, of: request)
        var job = martlet_lua_job()
        (job.version, job.seed) = (version.rawValue, seed)
        job.host = Unmanaged.passUnretained(self).toOpaque()
        job.execute = { host, request, version in
            Sandbox.at(host)?.respond(to: request, in: version == 3 ? .three : .two) ?? false
        }
        job.hash = { host, bytes in
            Sandbox.at(host)?.write(Script.sha(of: ByteSlice(copying: bytes.buffer)))
        }
        return try withoutActuallyEscaping(execute) { (execute) throws(ScriptError) -> ByteSlice in
            self.execute = execute
            defer { self.execute = nil }
            return try perform(job, with: script, budget: &budget)
        }
    }

    private static func at(_ address: UnsafeMutableRawPointer?) -> Sandbox? {
        address.map { Unmanaged<Sandbox>.fromOpaque($0).takeUnretainedValue() }
    }

    private func perform(
        _ job: martlet_lua_job,
        with script: Script,
        budget: inout ScriptBudget
    ) throws(ScriptError) -> ByteSlice {
        var job = job
        (job.nanoseconds, job.exempt_nanoseconds) = (budget.nanoseconds, budget.exemptNanoseconds)
        var output = martlet_lua_bytes()
        let status = script.code.withLuaBytes { code in
            script.sha.withLuaBytes { sha in
                (job.source, job.sha) = (code, sha)
                return martlet_lua_run(handle, &job, &output)
            }
        }
        (budget.nanoseconds, budget.exemptNanoseconds) = (job.nanoseconds, job.exempt_nanoseconds)
        if status == martlet_lua_returned { return ByteSlice(copying: output.buffer) }
        if status == martlet_lua_failed {
            throw ScriptError(ByteSlice(copying: output.buffer).text)
        }
        isStopped = true
        throw status == martlet_lua_out_of_time
            ? ScriptError.outOfTime : ScriptError.outOfMemory(bytesMax)
    }

    private func pass(_ arguments: Range<Int>, of request: Request) {
        writer.array(arguments.count)
        for index in arguments { writer.bulk(request[index]) }
        flush()
    }

    private func respond(to request: martlet_lua_bytes, in version: RESPVersion) -> Bool {
        var isExempt = false
        writer.version = version
        parser.append(request.buffer)
        if (try? parser.parse()) == true {
            isExempt = execute?(parser.request, &writer) ?? false
            parser.consume()
        } else {
            writer.error("ERR a command has at most \(RequestParser.argumentsMax) arguments")
            parser = RequestParser(requestBytesMax: bytesMax)
        }
        flush()
        return isExempt
    }

    private func flush() {
        write(writer.slice)
        writer.removeAll(keepingUpTo: Self.keptBufferBytes)
    }

    private func write(_ bytes: ByteSlice) { bytes.withLuaBytes { martlet_lua_write(handle, $0) } }
}

extension martlet_lua_bytes {
    fileprivate var buffer: UnsafeRawBufferPointer { .init(start: start, count: count) }
}

extension ByteSlice {
    fileprivate func withLuaBytes<Value>(_ body: (martlet_lua_bytes) -> Value) -> Value {
        withUnsafeBytes { body(martlet_lua_bytes(start: $0.baseAddress, count: $0.count)) }
    }
}
