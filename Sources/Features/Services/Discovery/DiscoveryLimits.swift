/// The limits of service discovery; docs/services/discovery.md lists them for users.
enum DiscoveryLimits {
    /// Checked against the node's view, so concurrent registrations can exceed them slightly.
    static let servicesMax = 2_000
    static let serviceInstancesMax = 2_000
    static let tenantInstancesMax = 20_000

    static let instanceBytesMax = 8 << 10
    static let policyBytesMax = 64 << 10

    static let labelsMax = 16
    static let labelValueBytesMax = 256
    static let hostNameBytesMax = 253
    static let weightMax = 10_000
    static let routesMax = 32
    static let destinationsMax = 16
    static let headersMax = 8
    static let matchBytesMax = 256
    static let callersMax = 256
    static let retriesMax = 10
    static let millisecondsMax = 86_400_000

    /// How often a change is tried while other requests change the same instance.
    static let changeAttempts = 5

    /// The age at which a registration's client may have given up; the SDK's shortest timeout.
    static let registrationTimeout = Duration.seconds(1)

    /// DNS queries that a node has accepted and not answered; tenants share them, and more are dropped.
    static let queriesMax = 1_024

    /// Those of one tenant that are worked on at once, if there are several tenants.
    static let tenantQueryTurns = 4

    /// A query that has waited this long for its turn fails, because its resolver has asked again.
    static let queryWaitTime = Duration.seconds(5)

    /// The datagrams read per poll; what a flood leaves in the socket displaces every tenant's queries.
    static let datagramsPerPoll: UInt = 64

    /// How long a query waits for a catalogue to load, so that an offline one cannot use up `queriesMax`.
    static let dnsLoadTime = Duration.seconds(1)

    /// How long answers reuse the addresses of a service's host names before they ask `HostResolver` again.
    static let resolvedPoolLifetime = Duration.milliseconds(500)

    /// The TTL of all records and of negative answers, which caches add to the time that a change takes.
    static let recordTTLSeconds: UInt32 = 1

    /// The bytes per second by which UDP responses to one network may exceed their queries.
    static let amplificationBytesPerSecond = 128 << 10

    static let dnsConnectionsMax = 256

    /// How long a TCP connection may take to send a whole query and read the response.
    static let dnsIdleSeconds: Int64 = 10

    /// A query over TCP, and a datagram.
    static let queryBytesMax = 2_048
}
