/// The limits of one xDS session; docs/services/xds.md lists them for users.
enum XDSLimits {
    /// The resources of one type that a client may name.
    static let resourceNamesMax = 10_000

    /// A cluster's name contains up to 16 labels.
    static let resourceNameBytesMax = 4 << 10

    static let upstreamsMax = 256

    /// The clusters that are kept for a client that has not accepted the routes that replace them.
    static let retainedClustersMax = 1_024

    /// How much of a client's ID or error message is kept for the log.
    static let loggedCharactersMax = 1_024
}
