/// The limits of the xDS server; docs/services/xds.md lists them for users.
enum XDSServerLimits {
    /// A client needs one.
    static let connectionStreamsMax = 16

    static let requestBytesMax = 4 << 20

    /// The memory that a stream counts for besides its requests.
    static let streamBytes = 32 << 10

    /// While responses fill a tenant's share, a client must read its own within this time.
    static let slowReaderInterval = Duration.seconds(5)

    /// How often a stream looks for room in that share.
    static let roomInterval = Duration.milliseconds(200)

    /// A connection is closed when it has had no authenticated stream for one to two of these.
    static let idleInterval = Duration.seconds(30)

    /// How often a stream's credential is verified again, and its node's view of the catalogue checked.
    static let checkInterval = Duration.seconds(5)

    /// The failed checks of the view in a row that end a stream, so that its client tries another node.
    static let failedChecksMax = 2

    /// The longest that a rate quota delays a stream at once.
    static let quotaDelayMax = Duration.seconds(10)

    /// The rejections and denials that are logged for one stream; metrics count all rejections.
    static let streamLogLinesMax = 100

    static let certificateRetryInterval = Duration.seconds(1)
    static let authorityDays = 3_650

    /// How often a stream looks for new addresses of host names.
    static let hostInterval = Duration.seconds(2)
}
