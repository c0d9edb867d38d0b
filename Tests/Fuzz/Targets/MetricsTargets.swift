import MartletBytes
import MartletModel
import MartletSessions

@testable import MartletClusterMetrics

/// The notes with which a scrape asks other nodes for end offsets.
extension FuzzTarget {
    static let metricsTargets: [FuzzTarget] = [
        FuzzTarget("end-offset-note", samples: endOffsetSamples) {
            roundTrip(EndOffsetMessage.self, $0, $1)
        }
    ]

    private static func endOffsetSamples() -> [ByteSlice] {
        let entry = EndOffsetMessage.Entry(group: GroupID(300), offset: 70_000)
        return [
            EndOffsetMessage.request(scrape: 1, [GroupID(17), GroupID(300)]),
            .answer(scrape: 1, examined: 2, [entry]),
        ].map(\.encoded)
    }
}
