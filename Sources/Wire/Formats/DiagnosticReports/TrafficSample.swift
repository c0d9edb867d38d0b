/// What one node has served since it started; two samples give rates.
///
/// Each request is counted on one node. Names are stored names such as `acme/orders`, or relative to the
/// tenant in a sample for its admin.
public struct TrafficSample: Codable, Sendable, Equatable {
    public struct Counters: Codable, Sendable, Equatable {
        /// Requests, or for a partition the records appended.
        public var requests: UInt64
        public var bytesIn: UInt64
        public var bytesOut: UInt64

        public init(requests: UInt64 = 0, bytesIn: UInt64 = 0, bytesOut: UInt64 = 0) {
            self.requests = requests
            self.bytesIn = bytesIn
            self.bytesOut = bytesOut
        }
    }

    public struct Tenant: Codable, Sendable, Equatable {
        public var name: String
        public var counters: Counters
        public var throttled: UInt64 = 0

        /// The use of the quotas that are not rates, by their names.
        public var usage: [String: UInt64] = [:]

        public init(name: String, counters: Counters) {
            self.name = name
            self.counters = counters
        }
    }

    public struct Partition: Codable, Sendable, Equatable {
        public var topic: String
        public var partition: Int

        /// The number of partitions of the topic.
        public var partitionCount: Int
        public var counters: Counters
        public var sizeBytes: UInt64 = 0

        public init(topic: String, partition: Int, partitionCount: Int, counters: Counters) {
            self.topic = topic
            self.partition = partition
            self.partitionCount = partitionCount
            self.counters = counters
        }
    }

    public struct Keyspace: Codable, Sendable, Equatable {
        public var name: String
        public var counters: Counters
        public var sizeBytes: UInt64

        public init(name: String, counters: Counters, sizeBytes: UInt64) {
            self.name = name
            self.counters = counters
            self.sizeBytes = sizeBytes
        }
    }

    /// The resources of the node's process.
    public struct Process: Codable, Sendable, Equatable {
        /// Microseconds of CPU time.
        public var cpuUs: UInt64
        public var memoryBytes: UInt64?
        public var disk: DiskReport?

        public init(cpuUs: UInt64, memoryBytes: UInt64?, disk: DiskReport?) {
            self.cpuUs = cpuUs
            self.memoryBytes = memoryBytes
            self.disk = disk
        }
    }

    /// Changes when the node restarts, and with it all counters.
    public var boot: UInt64

    /// The node's monotonic clock.
    public var uptimeMs: Int64

    /// Nil in a tenant's sample.
    public var process: Process?
    public var tenants: [Tenant] = []

    /// Only those that have had traffic on this node.
    public var partitions: [Partition] = []
    public var keyspaces: [Keyspace] = []

    public init(boot: UInt64, uptimeMs: Int64) {
        self.boot = boot
        self.uptimeMs = uptimeMs
    }
}
