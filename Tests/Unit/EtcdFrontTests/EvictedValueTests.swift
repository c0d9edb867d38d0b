import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import Synchronization
import Testing

@testable import MartletEtcdFront

/// Calls that need values which are only in files.
@Suite struct EvictedValueTests {
    private final class Source: ValueSource {
        let values = Mutex<[Revision: ByteSlice]>([:])

        func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
            guard let value = values.withLock({ $0[handle.position.revision] }) else {
                throw .unreadable(handle)
            }
            return value
        }
    }

    private let source = Source()
    private let node: Node
    private let client: TestClient
    private let pairs: [KeyValue]
    private let all = RangeRequest(key: "k/", rangeEnd: "k0")

    /// Evicts 3 MB, beginning with values at whose sizes a protobuf length grows.
    init() throws {
        var settings = EtcdFrontSettings()
        settings.responseBudgetBytes = 4 << 20
        var values = ValueSettings()
        (values.responseBytesMax, values.reservedBytesMax) = (1 << 20, 4 << 20)
        node = Node(settings: settings, values: values, openValues: { [source] _, _ in source })
        client = try TestClient(node)
        let layout = ValueLayout(history: HistoryID(seed: 1), inlineBytesMax: 0)
        var keyspace = Keyspace()
        _ = keyspace.apply(.useValueFiles(layout), at: .zero)
        let sizes = [1, 0, 120, 127, 128, 16_383, 16_384] + Array(repeating: 100_000, count: 30)
        for (index, size) in sizes.enumerated() {
            let value = ByteSlice([UInt8](repeating: UInt8(index), count: size))
            let put = PutRequest(key: ByteSlice("k/\(100 + index)"), value: value)
            _ = keyspace.apply(.put(put), at: .zero)
            source.values.withLock { $0[keyspace.revision] = value }
        }
        pairs = try keyspace.range(all).kvs
        let end = ChangePosition.end(of: keyspace.revision)
        _ = keyspace.evictOldest(of: layout.history, before: end, byteCount: .max, stepsMax: .max)
        let replica = try #require(node.shard.engine.replicas[.defaultKeyspace])
        let machine = try #require(node.shard.keyspace(.defaultKeyspace))
        try #require(machine.restore(from: KeyspaceReplica(keyspace), in: replica))
    }

    private func lose(_ pair: KeyValue) {
        source.values.withLock { $0[Revision(pair.modRevision)] = nil }
    }

    private func swap(_ pair: KeyValue) -> TxnRequest {
        TxnRequest(
            compare: [Compare(target: .value, key: pair.key, targetUnion: .value(pair.value))],
            success: [RequestOp(request: .requestPut(PutRequest(key: pair.key, value: "new")))]
        )
    }

    @Test(arguments: [1, 7, 37])
    func rangesReturnTheirValues(limit: Int) throws {
        var request = all
        request.limit = Int64(limit)
        let response: RangeResponse = try client.call(.range, request)
        #expect(response.kvs == Array(pairs.prefix(limit)))
        #expect(response.count == 37 && response.more == (limit < 37))
    }

    @Test(arguments: [EtcdMethod.range, .rangeStream])
    func responsesThatWaitKeepLittle(method: EtcdMethod) throws {
        for number in 0..<500 { node.put(PutRequest(key: ByteSlice("k/0\(number)"))) }
        node.turn()
        let request = RangeRequest(key: all.key, rangeEnd: "k/116")
        client.becomeUnwritable()
        let streams = (0..<30).map { _ in client.open(method) }
        for stream in streams { client.http.finishRequest(stream, request.encoded) }
        try client.exchange()
        let budgets = node.front.context.budgets
        #expect(budgets.heldResponses.used <= budgets.heldResponses.limit / 2)
        try client.becomeWritable()
        for stream in streams {
            let keys =
                method == .range
                ? try client.take(stream, as: RangeResponse.self).flatMap(\.kvs)
                : try client.take(stream, as: RangeStreamResponse.self).flatMap {
                    $0.rangeResponse?.kvs ?? []
                }
            let isComplete = keys.dropFirst(500).elementsEqual(pairs.prefix(16))
            #expect(isComplete, "\(keys.count) keys")
        }
        #expect(budgets.heldResponses.used == 0)
    }

    @Test func aPreviousValueNeedsItsMemoryToo() throws {
        let put = PutRequest(key: "a", value: ByteSlice([UInt8](repeating: 1, count: 300_000)))
        let _: PutResponse = try client.call(.put, put)
        let overwrite = PutRequest(key: put.key, prevKv: true)
        var other = node.shard.keyspace(.defaultKeyspace)?.responseMemory.reserve(4 << 20)
        #expect(try client.call(.put, overwrite).ending == ErrorMapping.tooManyRequests)
        withExtendedLifetime(other.take()) {}
        let response: PutResponse = try client.call(.put, overwrite)
        #expect(response.prevKv?.value == put.value)
    }

    @Test func aResponseThatIsBuiltWholeIsLimited() throws {
        let large = TxnRequest(
            success: Array(repeating: RequestOp(request: .requestRange(all)), count: 3)
        )
        #expect(try client.call(.txn, large).status == .resourceExhausted)
        let small = TxnRequest(compare: swap(pairs[36]).compare)
        let response: TxnResponse = try client.call(.txn, small)
        #expect(response.succeeded)
    }

    private var deletion: DeleteRangeRequest {
        DeleteRangeRequest(key: all.key, rangeEnd: all.rangeEnd, prevKv: true)
    }

    @Test func largeResponsesTakeTurnsWithTheirMemory() throws {
        let read = TxnRequest(success: [RequestOp(request: .requestRange(all))])
        #expect(try client.call(.txn, read).status == .ok)
        var other = node.shard.keyspace(.defaultKeyspace)?.responseMemory.reserve(2 << 20)
        #expect(try client.call(.deleteRange, deletion).ending == ErrorMapping.tooManyRequests)
        withExtendedLifetime(other.take()) {}
        let response: DeleteRangeResponse = try client.call(.deleteRange, deletion)
        #expect(response.prevKvs == pairs)
    }

    @Test func aWriteWhoseResponseIsTooLargeIsNotProposed() throws {
        let large = [
            RequestOp(request: .requestRange(all)),
            RequestOp(request: .requestDeleteRange(deletion)),
        ]
        let lastIndex = node.lastIndex
        #expect(try client.call(.txn, TxnRequest(success: large)).status == .resourceExhausted)
        #expect(node.lastIndex == lastIndex)
        #expect(try client.call(.txn, TxnRequest(failure: large)).status == .ok)
    }

    @Test func comparedValuesAreNotPartOfTheResponse() throws {
        let request = TxnRequest(
            compare: [
                Compare(
                    result: .notEqual,
                    target: .value,
                    key: all.key,
                    targetUnion: .value("other"),
                    rangeEnd: all.rangeEnd
                )
            ],
            success: [RequestOp(request: .requestPut(PutRequest(key: pairs[36].key, prevKv: true)))]
        )
        let response: TxnResponse = try client.call(.txn, request)
        #expect(response.succeeded)
    }

    @Test(arguments: [EtcdMethod.range, .rangeStream, .snapshot])
    func aReadThatFailsMidwayEndsWithAnError(method: EtcdMethod) throws {
        lose(pairs[36])
        #expect(try client.call(method, all).ending == ErrorMapping.unreadableValue)
    }

    @Test func aWriteThatNeedsALostValueIsNotProposed() throws {
        lose(pairs[0])
        let lastIndex = node.lastIndex
        let keep = PutRequest(key: pairs[0].key, ignoreValue: true)
        #expect(try client.call(.put, keep).ending == ErrorMapping.unreadableValue)
        #expect(try client.call(.txn, swap(pairs[0])).ending == ErrorMapping.unreadableValue)
        #expect(node.lastIndex == lastIndex)
        #expect(try client.call(.put, PutRequest(key: pairs[0].key)).status == .ok)
    }

    @Test func aWriteWhosePreviousValueIsLostSaysThatItWasApplied() throws {
        lose(pairs[0])
        let reply = try client.call(.put, PutRequest(key: pairs[0].key, prevKv: true))
        #expect(reply.status == .unavailable)
        let text = "martlet: the write was applied at revision 39, but this member cannot read"
        #expect(reply.ending?.message.hasPrefix(text) == true)
    }

    @Test func keysCountTowardsTheLimitOfAResponse() throws {
        let key = ByteSlice([UInt8](repeating: 1, count: 100_000))
        let _: PutResponse = try client.call(.put, PutRequest(key: key))
        let keys = RangeRequest(key: "\0", rangeEnd: "a", keysOnly: true)
        let reads = Array(repeating: RequestOp(request: .requestRange(keys)), count: 50)
        #expect(try client.call(.txn, TxnRequest(success: reads)).status == .resourceExhausted)
    }

    @Test func operandsBehindAFalseComparisonAreCheckedToo() throws {
        lose(pairs[0])
        let isSet = Compare(
            result: .greater,
            target: .version,
            key: "flag",
            targetUnion: .version(0)
        )
        var guarded = swap(pairs[0])
        guarded.compare.insert(isSet, at: 0)
        let nested = TxnRequest(
            compare: [isSet],
            success: [RequestOp(request: .requestTxn(swap(pairs[0])))]
        )
        for request in [guarded, nested] {
            #expect(try client.call(.txn, request).ending == ErrorMapping.unreadableValue)
        }
    }

    @Test func aWriteMayCompareOnlySoMuch() throws {
        var request = swap(pairs[0])
        request.compare = Array(
            repeating: Compare(target: .value, key: all.key, rangeEnd: all.rangeEnd),
            count: 30
        )
        #expect(
            try client.call(.txn, request).ending == ErrorMapping.operandsTooLarge(limit: 4 << 20)
        )
    }

    @Test func otherWritesPassOneThatReadsItsOperand() throws {
        node.areWorkersPaused = true
        let stream = client.open(.txn)
        client.http.finishRequest(stream, swap(pairs[0]).encoded)
        #expect(try client.call(.put, PutRequest(key: "other")).status == .ok)
        #expect(client.reply(stream).status == nil)
        node.areWorkersPaused = false
        #expect(try client.take(stream, as: TxnResponse.self).map(\.succeeded) == [true])
    }

    @Test(arguments: [EtcdMethod.leader, .observe], [false, true])
    func anElectionReportsItsLeaderOrAnError(method: EtcdMethod, isLost: Bool) throws {
        if isLost { lose(pairs[0]) }
        let stream = client.open(method)
        client.http.finishRequest(stream, LeaderRequest(name: "k").encoded)
        let leaders = try client.take(stream, as: LeaderResponse.self).compactMap(\.kv)
        #expect(leaders == (isLost ? [] : [pairs[0]]))
        #expect((client.reply(stream).status == .unavailable) == isLost)
    }

    @Test func unlockNeedsNoValue() throws {
        lose(pairs[0])
        #expect(try client.call(.unlock, UnlockRequest(key: pairs[0].key)).status == .ok)
        #expect(node.keyspace?.keyCount == pairs.count - 1)
    }

    @Test(arguments: [false, true], [false, true])
    func aLargeRevisionIsReadAsItIsSent(fragment: Bool, isLost: Bool) throws {
        node.shard.keyspace(.defaultKeyspace)?.watches.pace.loadedBytesMax = 1 << 20
        let stream = client.open(.watch)
        let create = WatchCreateRequest(key: "k/", rangeEnd: "k0", prevKv: true, fragment: fragment)
        try client.say(WatchRequest(requestUnion: .createRequest(create)), on: stream)
        if isLost { lose(pairs[36]) }
        _ = try client.call(.deleteRange, DeleteRangeRequest(key: "k/", rangeEnd: "k0"))
        let parts = try client.take(stream, as: WatchResponse.self).dropFirst()
        #expect(parts.map(\.fragment) == (fragment ? [true] : []) + (isLost ? [] : [false]))
        #expect(client.reply(stream).status == (isLost ? .unavailable : nil))
        #expect(isLost || parts.flatMap(\.events).compactMap(\.prevKv) == pairs)
    }

    @Test func aJSONRangeThatFailsMidwayIsCutOff() throws {
        let value = ByteSlice([UInt8](repeating: 1, count: 1_000_000))
        let _: PutResponse = try client.call(.put, PutRequest(key: "a", value: value))
        lose(pairs[36])
        let body = #"{"key":"AA==","range_end":"AA=="}"#
        let head = "POST /v3/kv/range HTTP/1.1\r\nHost: h\r\nContent-Length: \(body.count)\r\n\r\n"
        let answer = try RawClient(node).ask(head + body)
        #expect(answer.prefix(12) == "HTTP/1.1 200")
        #expect(Array(answer.utf8.suffix(5)) != Array("0\r\n\r\n".utf8))
    }

    @Test func aWatchGetsItsHistoryAndPreviousValues() throws {
        let stream = client.open(.watch)
        let create = WatchCreateRequest(
            key: all.key,
            rangeEnd: all.rangeEnd,
            startRevision: 1,
            prevKv: true
        )
        try client.say(WatchRequest(requestUnion: .createRequest(create)), on: stream)
        let history = try client.take(stream, as: WatchResponse.self).flatMap(\.events)
        #expect(history.compactMap(\.kv) == pairs)
        let _: PutResponse = try client.call(.put, PutRequest(key: pairs[0].key))
        let live = try client.take(stream, as: WatchResponse.self).flatMap(\.events)
        #expect(live.map(\.prevKv) == [pairs[0]])
    }
}
