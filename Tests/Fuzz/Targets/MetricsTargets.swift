import MartletController
import MartletModel

@testable import MartletNodeRuntime

/// The notes with which a scrape asks other nodes for end offsets, and those that report load.
extension FuzzTarget {
    static let metricsTargets: [FuzzTarget] = [
        FuzzTarget("end-offset-note", samples: endOffsetSamples) {
            roundTrip(EndOffsetMessage.self, $0, $1)
        },
        FuzzTarget("rate-note", bytesPerByte: 32, samples: rateSamples) {
            roundTrip(RateReport.self, $0, $1)
        },
    ]

    private static func rateSamples() -> [ByteSlice] {
        [RateReport(shard: ShardID(1), [GroupRate(GroupID(17), written: 300, fetched: 5)]).encoded]
    }

    private static func endOffsetSamples() -> [ByteSlice] {
        let entry = EndOffsetMessage.Entry(group: GroupID(300), offset: 70_000)
        return [
            EndOffsetMessage.request(scrape: 1, [GroupID(17), GroupID(300)]),
            .answer(scrape: 1, examined: 2, [entry]),
        ].map(\.encoded)
    }
}
