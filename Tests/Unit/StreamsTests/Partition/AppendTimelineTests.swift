import MartletModel
import MartletStreams
import Testing

struct AppendTimelineTests {
    private static let midnight: Int64 = 1_800_057_600

    private func setClock(of partition: inout Partition, epoch: Int32, at second: Int64) {
        let clock = ClockOffset(epoch: LeaderEpoch(epoch), milliseconds: Self.midnight * 1_000)
        partition.apply(clock, epoch: LeaderEpoch(epoch), at: GroupTime(second * 1_000))
    }

    private func append(
        to partition: inout Partition,
        epoch: Int32 = 1,
        at second: Int64,
        isImport: Bool = false
    ) throws {
        var builder = BatchBuilder()
        builder.add(key: nil, value: "v", timestamp: 7)
        let (epoch, time) = (LeaderEpoch(epoch), GroupTime(second * 1_000))
        _ = try partition.append(builder.batch, epoch: epoch, at: time).get()
        partition.dateRecords(epoch: epoch, at: time, isImport: isImport)
    }

    /// The first and last second after midnight, or -1 if unknown, and the end offset.
    private func spans(of partition: Partition) -> [[Int64]] {
        partition.timeline.spans.map {
            [
                max(-1, Int64($0.first) - Self.midnight), Int64($0.last) - Self.midnight,
                $0.end.number,
            ]
        }
    }

    @Test func recordsWithoutTheirLeadersClockGetBoundsInsteadOfATime() throws {
        var partition = Partition()
        try append(to: &partition, at: 1)
        setClock(of: &partition, epoch: 1, at: 2)
        for second: Int64 in [3, 3, 5] { try append(to: &partition, at: second) }
        try append(to: &partition, epoch: 2, at: 6)
        setClock(of: &partition, epoch: 2, at: 9)
        #expect(spans(of: partition) == [[-1, 2, 1], [3, 3, 3], [5, 5, 4], [5, 9, 5]])
        try append(to: &partition, epoch: 2, at: 11, isImport: true)
        #expect(spans(of: partition) == [[-1, 11, 6]])
    }

    @Test func oldSpansAreMergedWithinRoundIntervalsAndStayTrue() throws {
        var partition = Partition()
        setClock(of: &partition, epoch: 1, at: 0)
        let count: Int64 = 20_000
        for second in 0..<count { try append(to: &partition, at: second) }
        let spans = spans(of: partition)
        #expect(spans.count <= 512 && spans.first?[0] == 0)
        for span in spans {
            let age = count - span[1]
            let interval: Int64 = age < 60 ? 1 : age < 600 ? 10 : age < 7_200 ? 60 : 600
            #expect(span[0] / interval == span[1] / interval && span[2] == span[1] + 1)
        }
    }

    @Test func theSnapshotChunkKeepsItsFormat() throws {
        var partition = Partition()
        setClock(of: &partition, epoch: 1, at: 0)
        for second: Int64 in [3, 3, 5] { try append(to: &partition, at: second) }
        let chunks = SnapshotTests.chunks(of: partition)
        let fixture: [UInt8] = [
            25, 1, 0, 0, 0, 0, 56, 203, 27, 163, 1, 0, 0, 131, 230, 170, 218, 6, 0, 2, 2, 0, 1,
        ]
        #expect(chunks.contains(ByteSlice(fixture)))
        #expect(try SnapshotTests.assembled(chunks).timeline == partition.timeline)
    }
}
