import MartletCacheStore
import MartletController
import MartletFormats
import MartletModel

let scriptTargets: [FuzzTarget] = [
    // The input is both a script, and data for the libraries that parse.
    FuzzTarget("cache-script", samples: { scriptSamples }) { input, run in
        let engine = ScriptEngine()
        for source in [input, parsingScript] {
            let reply = evaluate(source, argument: input, on: engine, milliseconds: 5)
            run.expect(isOneReply(reply), "the script has no single reply")
        }
        let probe: ByteSlice = "return redis.call('ping').ok .. ('x'):rep(2) .. #_G .. #math"
        let reply = evaluate(probe, argument: "", on: engine, milliseconds: 10_000)
        run.expect(reply == "$6\r\nOKxx00\r\n", "the script affects the next one")
    }
]

private let scriptSamples: [ByteSlice] = [
    "#!lua flags=no-writes\nreturn {redis.call('get', 1.5), {map={a=true}}, {err=ARGV[1]}}",
    "pcall(rawset, _G, 1, 1) pcall(table.insert, math, 1) return bit.tohex(unpack({1, 2}, 1, 2))",
    "return cmsgpack.unpack(cmsgpack.pack({a={-300, 0.5}}, ('ab'):gsub('(.)', '%1%0')))",
    #"{"a": [1e3, null, "\ud83d\ude00\n"]}"#, "(.-)%f[%a]()[^a-c]?%b()%1*$", "!4>bi3xc2d<Bc0s",
]

private let parsingScript: ByteSlice = """
    local s = ARGV[1]
    pcall(function() cjson.encode(cjson.decode(s)) end)
    pcall(function() cmsgpack.pack(cmsgpack.unpack(s)) end)
    pcall(function() struct.pack(s, struct.unpack(s, s:rep(20))) end)
    return s:gsub(s, s)
    """

private func evaluate(
    _ source: ByteSlice,
    argument: ByteSlice,
    on engine: ScriptEngine,
    milliseconds: Int64
) -> ByteSlice {
    var reply = RESPWriter()
    var budget = ScriptBudget(milliseconds: milliseconds)
    do {
        let script = try engine.load(source, for: .default, budget: &budget)
        engine.run(
            script,
            Request([argument]),
            keys: 0..<0,
            for: .default,
            budget: &budget,
            reply: &reply
        ) {
            $1.ok()
            return false
        }
    } catch {
        reply.error(error.text)
    }
    return reply.slice
}

/// A script's arrays may be nested more deeply than `Reply` allows.
private func isOneReply(_ bytes: ByteSlice) -> Bool {
    var reader = ByteReader(bytes)
    do {
        _ = try Reply(from: &reader)
        return reader.isAtEnd
    } catch {
        if case .tooLarge = error { return true }
        return false
    }
}
