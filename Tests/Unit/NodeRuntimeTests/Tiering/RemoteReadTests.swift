import MartletController
import MartletGroups
import MartletModel
import MartletStorage
import MartletStreams
import Testing

@testable import MartletNodeRuntime

struct RemoteReadTests {
    @Test func queriesFindWhatAScanFinds() throws {
        var partition = try Partition(records: 20)
        let batches = partition.batches
        var items: [RemoteCache.Key: RemoteCache.Item] = [:]
        for range in [0..<9, 9..<20] {
            let built = BuiltSegment(Array(batches[range]), generation: partition.remote.generation)
            let (id, start) = (built.segment.id, partition.uploadStartOffset)
            partition.accepts(.append(built.segment, from: start, tombstonesEnd: .zero))
            items[RemoteCache.Key(segment: id, block: nil)] = .index(try built.index())
            for (number, block) in try built.blocks().enumerated() {
                items[RemoteCache.Key(segment: id, block: number)] = .block(block)
            }
        }
        let (query, end) = (RemoteQuery(remote: partition.remote) { items[$0] }, Offset(20))
        for batch in batches {
            let offset = batch.baseOffset
            let found = try query.batches(from: offset, bytesMax: 1).found
            guard case .remoteBatches(let bytes, let offsets, let aborted) = found else {
                Issue.record("nothing at \(offset)")
                continue
            }
            #expect(bytes == batch.stamped && offsets == offset..<offset.next)
            #expect(aborted.count == ((1...2).contains(offset.number) ? 1 : 0))
            let byTime = try query.firstBatch(
                notBefore: offset.number,
                from: Offset(3),
                before: end
            )
            #expect(byTime?.baseOffset == max(offset, Offset(3)))
            #expect(try query.latestBatch(from: offset, before: end)?.baseOffset == Offset(19))
        }
        #expect(query.upcoming(from: Offset(8), before: end).map(\.key.block) == [4, 0, 1, 2, 3])
    }

    @Test(arguments: [0, 4, 9] as [Int64])
    func aBlockRepairsACompactedReplica(tombstonesEnd: Int64) throws {
        let batches = try Partition(records: 9).batches
        let block = try #require(try BuiltSegment([batches[2], batches[6]]).blocks().first)
        let own = Compaction(end: Offset(9), tombstonesEnd: Offset(tombstonesEnd))
        let copy = block.copy(of: Offset(2)..<Offset(7), [], tombstonesEnd: own.tombstonesEnd)
        #expect(copy.batches.map(\.baseOffset) == [Offset(2), Offset(6)])
        #expect(copy.outcomes == TransactionOutcomes(stableEnd: Offset(7), aborted: []))
        let expected: CopyVerdict =
            tombstonesEnd == 9
            ? .usable : .needsAnotherCompaction(from: Offset(max(2, tombstonesEnd)))
        #expect(copy.verdict(joining: own, target: own) == expected)
    }

    @Test func aTenantsScanEvictsOnlyItsOwnBlocks() {
        let size = TieringLimits.cacheEntryBytesMin
        var cache = RemoteCache(capacity: 9 * size)
        let keys = (0..<20).map {
            RemoteCache.Key(segment: RemoteSegment.ID(generation: 1, nonce: 1), block: $0)
        }
        for key in keys {
            let holder = BudgetHolder.tenant(TenantID(key.block == 0 ? 1 : 2))
            _ = cache.reserve(key, byteCount: size, for: holder, isReadAhead: false, at: Instant(9))
            cache.finish(key, with: .index(RemoteIndex()), at: Instant(9))
        }
        let kept = keys.indices.filter { cache.contains(keys[$0]) }
        #expect(kept == [0, 16, 17, 18, 19])
    }

    @Test func theCacheStaysWithinItsCapacity() {
        let size = TieringLimits.cacheEntryBytesMin
        var cache = RemoteCache(capacity: 2 * size)
        let keys = (0..<4).map {
            RemoteCache.Key(segment: RemoteSegment.ID(generation: 1, nonce: 1), block: $0)
        }
        func reserve(_ number: Int, isReadAhead: Bool = false) -> Bool {
            cache.reserve(keys[number], byteCount: size, isReadAhead: isReadAhead, at: Instant(9))
        }
        #expect([reserve(0), reserve(1), reserve(2)] == [true, true, false])
        for number in 0..<2 {
            cache.finish(keys[number], with: .index(RemoteIndex()), at: Instant(5))
        }
        #expect(
            !reserve(2, isReadAhead: true),
            "read-ahead evicts nothing that is still to be read"
        )
        cache.markConsumed(keys[1])
        #expect(reserve(2, isReadAhead: true))
        #expect(keys.map { cache.contains($0) } == [true, false, true, false])
        #expect(reserve(3))
        cache.finish(keys[3], with: nil, at: Instant(9))
        #expect(cache.byteCount == size)
    }
}
