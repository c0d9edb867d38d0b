import MartletModel
import Testing

@testable import MartletKeyspace

/// The values of a keyspace that has evicted none.
private final class TwinSource: ValueSource {
    let twin: Keyspace?

    /// Without a twin, every read fails.
    init(_ twin: Keyspace?) { self.twin = twin }

    func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
        guard case .resident(let bytes)? = twin?.history.log.value(of: handle.position)?.value,
            ValueDigest(of: bytes) == handle.digest
        else { throw .unreadable(handle) }
        return bytes
    }
}

/// Has established that every value is lost.
private final class LostSource: ValueSource {
    func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice { throw .unreadable(handle) }

    func isLost(_ handle: ValueHandle) -> Bool { true }
}

struct EvictionTests {
    private let id = HistoryID(seed: 7)
    private var keyspace = Keyspace()

    init() {
        _ = keyspace.apply(.useValueFiles(ValueLayout(history: id, inlineBytesMax: 2)), at: .zero)
    }

    private mutating func evictAll() {
        let end = ChangePosition.end(of: keyspace.revision)
        while !keyspace.evictOldest(of: id, before: end, byteCount: 8, stepsMax: 3) {}
    }

    @Test(arguments: 0..<TestSize.scaled(20)) mutating func evictionChangesNoResult(
        seed: Int
    ) throws {
        var generator = CommandGenerator(seed: UInt64(seed))
        var (twin, slowCount) = (Keyspace(), 0)
        for _ in 0..<400 {
            let command = generator.command(near: twin.revision.number)
            let (time, returnsValues) = (GroupTime(generator.time), generator.chance(70))
            let result: Applied
            if keyspace.isQuick(command, returnsValues: returnsValues, keysMax: 1000) {
                result = keyspace.apply(command, at: time, returnsValues: returnsValues)
            } else {
                slowCount += 1
                (keyspace, result) = try keyspace.reading(from: TwinSource(twin))
                    .applying(command, at: time, returnsValues: returnsValues)
            }
            let expected = twin.apply(command, at: time)
            try #require(returnsValues ? result == expected : result.error == expected.error)
            if generator.chance(30) { evictAll() }
            let request = generator.range(near: twin.revision.number)
            try #require(keyspace.reading(from: TwinSource(twin)).kvs(request) == twin.kvs(request))
            try #require(keyspace.byteCount == twin.byteCount)
        }
        #expect(slowCount > 0 || twin.alarms.members.count > 0)
        #expect(keyspace.contentHash == twin.contentHash)
        #expect(try keyspace.hash(at: .zero).hash == twin.hash(at: .zero).hash)
    }

    @Test mutating func aFailedReadDecidesNoComparison() {
        keyspace.put("a", "value")
        evictAll()
        let compare = Compare(
            result: .notEqual,
            target: .value,
            key: "a",
            targetUnion: .value("other")
        )
        let command = KeyspaceCommand.txn(TxnRequest(compare: [compare], success: [.delete("a")]))
        let failing = keyspace.reading(from: TwinSource(nil))
        #expect(throws: ValueError.self) {
            try failing.applying(command, at: .zero, returnsValues: false)
        }
    }

    /// The bytes are a multiple of CRC-32C's polynomial, so XORing them into a value keeps its checksum.
    private static let collision = ByteSlice(
        zip("value".utf8, [0xf1, 0x76, 0xec, 0x05, 0x01] as [UInt8]).map { $0 ^ $1 }
    )

    @Test(arguments: ["value", collision, "other", "longer"] as [ByteSlice], [true, false])
    mutating func aLostValueDecidesOnlyThatItDiffers(given: ByteSlice, isEqual: Bool) throws {
        try #require(ValueDigest(of: Self.collision) == ValueDigest(of: "value"))
        keyspace.put("a", "value")
        evictAll()
        let compare = Compare(
            result: isEqual ? .equal : .notEqual,
            target: .value,
            key: "a",
            targetUnion: .value(given)
        )
        let command = KeyspaceCommand.txn(TxnRequest(compare: [compare], success: [.delete("a")]))
        let applied = try? keyspace.reading(from: LostSource()).applying(command, at: .zero)
        let isUnknown = given == "value" || given == Self.collision
        #expect(applied?.keyspace.keyCount == (isUnknown ? nil : isEqual ? 1 : 0))
    }

    @Test mutating func aRevertComparesAndCopiesEvictedValues() throws {
        for key: ByteSlice in ["a", "b", "c"] { keyspace.put(key, "value") }
        let to = keyspace.revision.number
        for (key, value) in [("a", Self.collision), ("b", "value"), ("c", "new")]
            as [(ByteSlice, ByteSlice)]
        {
            keyspace.put(key, value)
        }
        let twin = keyspace
        let request = RevertRequest(key: "a", rangeEnd: "z", toRevision: to, fromRevision: to + 3)
        let plan = try twin.plan(request, by: .none, bytesMax: .max)
        #expect(plan.overwritten?.first == ["a", "c"] && plan.fileBytes == 10)
        let command = KeyspaceCommand.revert(RevertCommand(request: request, cost: plan.cost))
        evictAll()
        let (reverted, _) = try keyspace.reading(from: TwinSource(twin)).applying(
            command,
            at: .zero
        )
        var expected = twin
        _ = expected.apply(command, at: .zero)
        #expect(expected.texts() == ["a=value", "b=value", "c=value"])
        #expect(reverted.contentHash == expected.contentHash && reverted.revision.number == to + 4)
        let lost = keyspace.reading(from: LostSource())
        #expect(throws: KeyspaceError.self) { try lost.plan(request, by: .none, bytesMax: .max) }
        #expect(throws: ValueError.self) { try lost.applying(command, at: .zero) }
    }

    @Test mutating func anAdmittedValueIsServedUntilItIsEvicted() {
        keyspace.put("a", "value")
        let indexBytes = keyspace.indexByteCount
        evictAll()
        let position = ChangePosition(revision: keyspace.revision)
        let handle = ValueHandle(history: id, position: position, digest: ValueDigest(of: "value"))
        let isAdmitted = keyspace.admit("value", as: handle)
        #expect(isAdmitted && keyspace.texts() == ["a=value"] && keyspace.cachedByteCount == 5)
        keyspace.evict(handle)
        #expect(keyspace.error(for: RangeRequest(key: "a")) == .value(.evicted))
        #expect(keyspace.evictedByteCount == 5 && keyspace.indexByteCount == indexBytes)
    }

    @Test mutating func evictedAndRestoredVersionsShareTheirKey() throws {
        for _ in 0..<5 { keyspace.put(ByteSlice("key and value")[0..<3], "value") }
        var restored = try Keyspace(header: keyspace.snapshotHeader(), leases: [])
        for record in try keyspace.snapshotRecords(from: ChangePosition(), limit: 5).records {
            try restored.restore(record)
        }
        evictAll()
        for copy in [keyspace, restored] {
            let records = copy.indexRecords(from: ChangePosition(), limit: 5).records
            let keys = records.map(\.record.key)
            #expect(keys.count == 5 && keys[0].isIdentical(to: keys[0].compacted))
            #expect(keys.allSatisfy { $0 == "key" && $0.isIdentical(to: keys[0]) })
        }
    }

    @Test(arguments: [0, 12, 1000]) mutating func aSortNeedsOnlyPrefixes(bytesMax: Int) throws {
        let pairs: [(ByteSlice, ByteSlice)] = [
            ("a", "samez"), ("b", "same"), ("c", "s"), ("d", "same"),
        ]
        for (key, value) in pairs { keyspace.put(key, value) }
        let source = TwinSource(keyspace)
        evictAll()
        let history = keyspace.reading(from: source).history
        var versions = pairs.compactMap { history.liveVersion(of: $0.0) }
        try ValueOrder(history: history, bytesMax: bytesMax).sort(&versions, isDescending: true)
        #expect(versions.map(\.key) == ["a", "b", "d", "c"])
    }

    @Test mutating func largeDeletionsAreNotQuick() {
        keyspace.grant(1, ttl: 60)
        for number in 0..<10 { keyspace.put(ByteSlice("\(number)"), lease: 1) }
        let commands: [KeyspaceCommand] = [
            .deleteRange(DeleteRangeRequest(key: "0", rangeEnd: "\0")),
            .txn(
                TxnRequest(success: [.delete("0", to: "5"), .txn(then: [.delete("5", to: "\0")])])
            ),
            .leaseRevoke(LeaseRevokeRequest(id: 1)), .expireLeases([LeaseID(1)]),
        ]
        for command in commands {
            #expect(keyspace.isQuick(command, returnsValues: true, keysMax: 10))
            #expect(!keyspace.isQuick(command, returnsValues: true, keysMax: 9))
        }
    }
}
