import MartletFormats
import MartletKeyspace
import MartletModel
import Testing

/// A keyspace under changing leaders, and the true time of each revision.
private struct DatedKeyspace {
    var keyspace = Keyspace()
    var now: Int64 = 1_700_000_000_000
    var times: [Int64] = [1_700_000_000_000]
    private var clock = RevisionTimeline.Clock(term: Term(1), offset: 1_700_000_000_000)

    /// Group time stands still while there is no leader.
    mutating func elect(after pause: Int64) {
        now += pause
        clock = .init(term: clock.term.next, offset: now - keyspace.time.number)
    }

    mutating func write(after pause: Int64, recordsClock: Bool = true) {
        now += pause
        let seen = min(now, times[times.count - 1])...now
        let reading = ClockReading(clock: clock, revision: keyspace.revision, seen: seen)
        _ = keyspace.apply(.put(PutRequest(key: "k")), at: GroupTime(now - clock.offset))
        keyspace.dateRevision(in: clock.term)
        times.append(now)
        if recordsClock, keyspace.timeline.clock != clock {
            keyspace.apply(reading, in: clock.term)
        }
    }

    func revision(at time: Int64) throws -> DatedRevision? {
        let request = HistoryRequest(key: "k", query: .time(TimeQuery(milliseconds: time)))
        return try keyspace.read(request, by: .none, now: now).dated
    }
}

struct RevisionTimelineTests {
    @Test(arguments: [300, 5_000, 10_000_000])
    func everyTimeHasItsRevisionWithinThePrecision(pauseMax: Int) throws {
        var (dated, random) = (DatedKeyspace(), CommandGenerator(seed: UInt64(pauseMax)))
        for _ in 0..<10_000 {
            if random.chance(1) { dated.elect(after: Int64(random.number(0...60_000))) }
            dated.write(after: Int64(random.number(1...pauseMax)))
        }
        #expect(dated.keyspace.timeline.spans.count <= 4_096)
        for _ in 0..<200 {
            let time = Int64(random.number(Int(dated.times[1])...Int(dated.now)))
            let found = try #require(try dated.revision(at: time))
            #expect(found.undatedThrough == 0)
            #expect(Int(found.revision) == dated.times.count { $0 < found.time })
            #expect((0...max(1_000, (dated.now - time) / 100)).contains(time - found.time))
        }
        _ = dated.keyspace.apply(.compact(CompactionRequest(revision: 10_001)), at: .zero)
        #expect(dated.keyspace.timeline.spans.count == 2)
    }

    @Test func aWriteWhoseLeaderRecordedNoClockIsUndated() throws {
        var dated = DatedKeyspace()
        dated.write(after: 1_000)
        dated.elect(after: 60_000)
        dated.write(after: 0, recordsClock: false)
        let time = dated.now - 30_000
        #expect(try dated.revision(at: time)?.undatedThrough == 3)
        dated.elect(after: 60_000)
        dated.write(after: 0)
        #expect(try dated.revision(at: time)?.undatedThrough == 3)
        #expect(try dated.revision(at: dated.now) == DatedRevision(revision: 3, time: dated.now))
        #expect(try dated.revision(at: 5)?.undatedThrough == 1)
        #expect(try dated.revision(at: dated.now + 1) == nil)
    }

    @Test func aClockThatWasAheadDoesNotDateLaterWrites() throws {
        var dated = DatedKeyspace()
        dated.write(after: 1_000)
        dated.elect(after: 86_400_000)
        dated.write(after: 0)
        dated.elect(after: -86_000_000)
        dated.write(after: 0)
        dated.write(after: 10_000)
        #expect(try dated.revision(at: dated.now - 5_000)?.revision == 4)
        #expect(try dated.revision(at: dated.now - 50_000)?.undatedThrough == 3)
    }

    @Test func theStoredFormatsAreStable() throws {
        let bytes = ByteSlice((UInt8(1)...5).flatMap { [$0, 0, 0, 0, 0, 0, 0, 0] })
        let clock = RevisionTimeline.Clock(term: Term(1), offset: 2)
        let reading = ClockReading(clock: clock, revision: Revision(3), seen: 4...5)
        #expect(try TimelineCodec.reading(from: bytes) == reading)
        #expect(TimelineCodec.encode(reading) == bytes)
        let timeline = RevisionTimeline(
            clock: clock,
            spans: [.init(revision: Revision(3), start: 4, end: 5)]
        )
        var (reader, writer) = (ByteReader(bytes), ByteWriter())
        #expect(try TimelineCodec.timeline(from: &reader) == timeline)
        TimelineCodec.encode(timeline, into: &writer)
        #expect(writer.slice == bytes)
        var empty = Keyspace()
        #expect(throws: KeyspaceError.malformedSnapshot) { try empty.restore(timeline) }
    }
}
