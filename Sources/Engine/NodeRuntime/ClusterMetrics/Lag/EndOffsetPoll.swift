public import MartletModel

/// The requests for end offsets that one scrape sends.
public struct EndOffsetRequests: Sendable {
    public private(set) var notes: [(node: NodeID, bytes: ByteSlice)] = []
    let scrape: UInt64

    /// The partitions in all notes together.
    private(set) var count = 0

    init(scrape: UInt64, _ groupsByNode: [NodeID: [GroupID]]) {
        self.scrape = scrape
        for (node, groups) in groupsByNode.sorted(by: { $0.key < $1.key }) {
            for start in stride(
                from: 0,
                to: groups.count,
                by: ClusterMetricLimits.endOffsetsPerNoteMax
            )
            where count < ClusterMetricLimits.endOffsetsPerScrapeMax {
                let part = Array(groups[start...].prefix(ClusterMetricLimits.endOffsetsPerNoteMax))
                notes.append((node, EndOffsetMessage.request(scrape: scrape, part).encoded))
                count += part.count
            }
        }
    }
}

/// Collects the answers to a scrape's requests, until all have arrived or time is up.
///
/// Late answers are kept for the next scrape, so lag is also known across slow links.
public struct EndOffsetPoll: Sendable {
    private var scrape: UInt64?
    private var unanswered = 0
    private var ticksLeft = 0
    private var entries: [EndOffsetMessage.Entry] = []

    public init() {}

    public var isFinished: Bool { unanswered <= 0 || ticksLeft <= 0 }

    public mutating func begin(_ requests: EndOffsetRequests) {
        (scrape, unanswered, ticksLeft) = (
            requests.scrape, requests.count, ClusterMetricLimits.endOffsetWaitTicks
        )
    }

    public mutating func tick() { if ticksLeft > 0 { ticksLeft -= 1 } }

    public mutating func receive(_ answer: [EndOffsetMessage.Entry], examined: Int, scrape: UInt64)
    {
        if scrape == self.scrape { unanswered -= examined }
        if entries.count < 2 * ClusterMetricLimits.endOffsetsPerScrapeMax { entries += answer }
    }

    /// Removes the answers that have arrived.
    public mutating func take() -> [EndOffsetMessage.Entry] {
        defer { entries = [] }
        return entries
    }
}
