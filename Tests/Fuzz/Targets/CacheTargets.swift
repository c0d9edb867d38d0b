import MartletBytes
import MartletCacheScripts
import MartletCacheStore
import MartletController
import MartletRESPWire

let cacheTargets: [FuzzTarget] = [
    // An argument of six bytes has a range of sixteen, in an array that doubles; an inline one has two.
    FuzzTarget("resp-requests", bytesPerByte: 64, samples: { respSamples }) { input, run in
        let whole = run.decoding { parseRequests(input.array, inPiecesOf: input.count) }
        let bytewise = parseRequests(input.array, inPiecesOf: 1)
        run.expect(whole == bytewise, "the requests depend on how the bytes are divided")
        let encoded = RESPWriter.encode { for request in whole.requests { $0.bulks(request) } }
        let again = parseRequests(encoded.array, inPiecesOf: encoded.count)
        run.expect(again.requests == whole.requests, "the requests change when they are encoded")
        execute(whole.requests, run)
    },
    FuzzTarget("cache-batch", bytesPerByte: 64, samples: { [batchSample] }) { input, run in
        var reader = ByteReader(input)
        _ = try? run.decoding { try BatchResult(from: &reader) }
        reader = ByteReader(input)
        guard let batch = try? run.decoding({ try Batch(from: &reader) }) else { return }
        var writer = ByteWriter()
        batch.write(to: &writer)
        reader = ByteReader(writer.slice)
        run.expect((try? Batch(from: &reader)) == batch, "the batch changes when it is encoded")
        // Some steps have units but no operations, and a node never gives those to its store.
        guard let operations = batch.operations(), !operations.isEmpty,
            batch.lock?.action.executes != false
        else { return }
        let result = makeStore().execute(operations, of: batch, now: 1_000, scripts: ScriptEngine())
        writer = ByteWriter()
        result.write(to: &writer)
        reader = ByteReader(writer.slice)
        run.expect(
            (try? BatchResult(from: &reader)) == result,
            "the result changes when it is encoded"
        )
    },
]

private let respSamples: [ByteSlice] = [
    "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n10\r\n*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n*0\r\n",
    "set k \"a\\x41\\n\" px 10 get\r\nsetrange k 3 'b'\ngetrange k -2 5\nincrbyfloat n 1.5e2\nexpire k 5 gt\n",
    "hset h a 1 b 2\nhincrby h a 3\nhscan h 0 match [a-c]*\\? count 5\nhdel h a\nhgetall h\n",
    "sadd s a b c\nsmove s t a\nsunionstore u s t\nsintercard 2 s u limit 1\nsrandmember u -3\nspop u 2\ncopy s c\nrename c t\n",
    "zadd z gt ch 1.5e-7 a inf b\nzrange z (1 +inf byscore limit 0 1\nzinterstore y 2 z z weights 0 2\nzremrangebylex y [a +\nzmpop 1 z max count 2\n",
    "rpush l a b a\nlpos l a rank -1 count 0\nlinsert l after b c\nlmove l m left right\nltrim l 1 -1\nlrem l -1 a\nexportkey m\n",
    "importkey k \u{4}00000000\u{1}a\nlrange k 0 -1\nmsetnx a 1 b 2\nmget a k\ndel a b\n",
    "rpush l a\nrehearsekey l \u{2}\u{1}\u{5}rpush\u{1}b\namendkey l \u{2}\u{1}\u{5}rpush\u{1}b\nexportkey l 0\n",
]

private var batchSample: ByteSlice {
    var writer = ByteWriter()
    let body: ByteSlice = "set k v\ncheckversion k 1\npartscan 7 0 10 * any\n"
    Batch(tenant: .default, version: .three, epoch: 2, rules: 0, units: [1, 2], body: body).write(
        to: &writer
    )
    return writer.slice
}

private struct ParsedRequests: Equatable {
    var requests: [[ByteSlice]] = []
    var hasFailed = false
}

private func parseRequests(_ bytes: [UInt8], inPiecesOf size: Int) -> ParsedRequests {
    var parser = RequestParser(requestBytesMax: 16 << 20)
    var parsed = ParsedRequests()
    do {
        for start in stride(from: 0, to: bytes.count, by: max(1, size)) {
            parser.append(bytes[start..<min(start + size, bytes.count)])
            while try parser.parse() {
                parsed.requests.append(parser.request.arguments.map { ByteSlice($0.array) })
                parser.consume()
            }
        }
    } catch {
        parsed.hasFailed = true
    }
    return parsed
}

private func makeStore() -> Store {
    Store(limitBytes: 64 << 10, policy: EvictionPolicy(.lfu, seed: 1))
}

/// Whatever its arguments, a command gets exactly one reply, and the store keeps its limit.
private func execute(_ requests: [[ByteSlice]], _ run: FuzzRun) {
    let store = makeStore()
    for (index, request) in requests.map({ Request($0) }).enumerated() {
        guard let command = Command(request),
            command.signature.accepts(argumentCount: request.count)
        else { continue }
        let reply = RESPWriter.encode(.three) {
            store.execute(
                command,
                request,
                inDatabase: 1,
                of: .default,
                now: Int64(1_000 + index),
                reply: &$0
            )
        }
        var reader = ByteReader(reply)
        run.expect(
            (try? Reply(from: &reader)) != nil && reader.isAtEnd,
            "\(command) has no single reply"
        )
        run.expect(store.usedBytes <= store.limitBytes, "the store exceeds its limit")
    }
}
