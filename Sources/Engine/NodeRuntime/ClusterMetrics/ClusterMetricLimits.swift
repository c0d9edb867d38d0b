/// The limits on the work and the size of a scrape.
enum ClusterMetricLimits {
    /// The replicas that a shard samples before it serves requests again.
    static let replicasSampledPerStep = 1_000

    /// The partitions, and the committed offsets, that get series of their own for each permitted name.
    static let partitionsPerName = 10

    /// The partitions in one request for end offsets or its answer.
    static let endOffsetsPerNoteMax = 2_000

    /// The partitions whose end offsets one scrape asks other nodes for, and keeps from their answers.
    static let endOffsetsPerScrapeMax = 200_000

    /// How long a scrape waits for end offsets: 100 to 150 ms.
    static let endOffsetWaitTicks = 3

    /// The bytes of a consumer group's ID that appear in its label.
    static let groupLabelBytesMax = 200
}
