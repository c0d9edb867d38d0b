/// The limits of diagnostic reports.
enum DiagnosticsLimits {
    /// Collections that one node runs at a time.
    static let collectionsMax = 32

    /// Reports that one node builds at a time.
    static let buildsMax = 32

    /// How long a connected member may take to acknowledge a request.
    static let acknowledgementNanoseconds: UInt64 = 1_500_000_000

    /// How long a collection waits for small reports: below the CLI's timeout of five seconds.
    static let reportNanoseconds: UInt64 = 3_500_000_000

    /// How long it waits for the metrics or the groups.
    static let largeReportNanoseconds: UInt64 = 20_000_000_000

    /// Groups that a shard inspects between two of its turns.
    static let groupsPerStep = 4_000

    /// A report's JSON.
    static let reportBytesMax = 32 << 20

    /// A compressed report, which delays the Raft messages behind it on the peer connection.
    static let noteBytesMax = 4 << 20

    /// The JSON of all members in one response.
    static let responseBytesMax = 128 << 20

    static let sectionsMax = 32
    static let sectionNameBytesMax = 64

    /// Conditions of each check in one node's report, the critical ones first.
    static let conditionsPerCheckMax = 50

    /// Open transactions in one node's report.
    static let transactionsMax = 100

    /// Replicas in one node's report, those with the lowest IDs.
    static let groupsMax = 50_000

    /// Events of one kind that a node remembers.
    static let eventsPerKind = 100

    /// Kinds of events with a list of their own; any further ones share one.
    static let eventKindsMax = 128

    static let eventFieldCharactersMax = 500

    /// Sync latency is reported for the current and the previous window of this length.
    static let syncWindowNanoseconds: UInt64 = 60_000_000_000
}
