import MartletCacheStore
import MartletController
import MartletFormats
import MartletModel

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
        reader = ByteReader(encode(batch))
        let again = try? Batch(from: &reader)
        run.expect(again.map(encode) == encode(batch), "the batch changes when it is encoded")
        // Some steps have units but no operations, and a node never gives those to its store.
        guard !batch.operations.isEmpty else { return }
        let round = MemoryRound(on: makeStore(), of: batch.tenant, now: 1_000)
        let result = round.execute(batch, scripts: ScriptEngine()) ?? .rejected
        var writer = ByteWriter()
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
    "xadd x maxlen ~ 5 1-* a b\nxgroup create x g 0\nxreadgroup group g c streams x >\nxautoclaim x g d 0 -\nxpending x g - + 5\ncopy x y\nxinfo stream y full\nxtrim x minid 2\n",
    "hsetex h px 5 fields 2 a 1 b 2\nhexpire h 9 gt fields 1 a\nhgetex h persist fields 1 b\nhttl h fields 1 a\nhgetdel h fields 1 a\n",
    "bitfield b set u8 #1 255 overflow sat incrby i5 3 9\nbitcount b 1 -1 bit\nbitop xor c b b\n",
    "pfadd p a b\npfmerge q p\npfcount p q\n",
    "geoadd g 13.36 38.11 a 15.08 37.5 b\ngeosearch g frommember a byradius 200 km asc withdist\n",
    "rpush l 2 1\nsort l by w* limit 0 2 get # get h*->f desc store m\nblpop m l 0.5\n",
]

private var batchSample: ByteSlice {
    let requests: [[ByteSlice]] = [["set", "k", "v"], ["checkversion", "k", "1"], ["scan", "0"]]
    var batch = Batch(.execute, in: DurablePartition(prefixID: 7, index: 1), of: .default)
    (batch.units, batch.reach) = ([1, 2], .all)
    batch.operations = requests.map { Request($0) }.compactMap { request in
        Command(request).flatMap { try? Operation($0, request, database: 0) }
    }
    batch.durable?.delivery = Delivery(sender: 1, slot: 2, number: 3)
    return encode(batch)
}

private func encode(_ batch: Batch) -> ByteSlice {
    var writer = ByteWriter()
    batch.write(to: &writer)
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
    let (store, scripts) = (makeStore(), ScriptEngine())
    for (index, request) in requests.map({ Request($0) }).enumerated() {
        guard let command = Command(request),
            command.signature.accepts(argumentCount: request.count),
            ![.script, .connection].contains(command.signature.target),
            let operation = try? Operation(command, request, database: 1)
        else { continue }
        var batch = Batch(tenant: .default, version: .three, epoch: 0, rules: 0)
        (batch.units, batch.operations, batch.reach) = ([1], [operation], .all)
        let round = MemoryRound(on: store, of: .default, now: Int64(1_000 + index))
        let reply = round.execute(batch, scripts: scripts)?.separateReplies.first ?? .empty
        var reader = ByteReader(reply)
        run.expect(
            (try? Reply(from: &reader)) != nil && reader.isAtEnd,
            "\(command) has no single reply"
        )
        run.expect(store.usedBytes <= store.limitBytes, "the store exceeds its limit")
    }
}
