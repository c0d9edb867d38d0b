/// What one node has served since it started, for every partition, keyspace and tenant.
///
/// Each request is counted on one node, so counters can be added up over the nodes. They restart at zero
/// with the process. Sizes describe this node's replica; take them from the node where `isLeader` is true.
public struct TrafficReport: Sendable, Equatable {
    /// A partition that has a replica on this node, or had traffic here.
    public struct Partition: Sendable, Equatable {
        /// The stored name, such as `acme/orders`.
        public var topic: String
        public var partition: Int32
        public var recordsIn: UInt64 = 0
        public var bytesIn: UInt64 = 0
        public var bytesOut: UInt64 = 0
        public var sizeBytes: UInt64 = 0
        public var isLeader = false

        public init(topic: String, partition: Int32) {
            self.topic = topic
            self.partition = partition
        }
    }

    /// A keyspace that has a replica on this node, or had traffic here.
    public struct Keyspace: Sendable, Equatable {
        /// The stored name, such as `acme/default`.
        public var name: String
        public var reads: UInt64 = 0
        public var writes: UInt64 = 0
        public var bytesIn: UInt64 = 0
        public var bytesOut: UInt64 = 0
        public var sizeBytes: UInt64 = 0
        public var isLeader = false

        public init(name: String) { self.name = name }
    }

    /// A tenant's use of both protocols on this node.
    public struct Tenant: Sendable, Equatable {
        public var name: String
        public var requests: UInt64 = 0
        public var bytesIn: UInt64 = 0
        public var bytesOut: UInt64 = 0

        /// Requests that were rejected or delayed by a quota or by overload.
        public var throttled: UInt64 = 0
        public var connections: UInt64 = 0
        public var watches: UInt64 = 0

        /// The tenant's data in the whole cluster, as its storage quota counts it; do not add it up.
        ///
        /// It is zero unless the cluster requires authentication or has a storage quota.
        public var storedBytes: UInt64 = 0

        public init(name: String) { self.name = name }
    }

    /// Sorted by topic and partition.
    public var partitions: [Partition] = []

    /// Sorted by name.
    public var keyspaces: [Keyspace] = []

    /// All tenants, oldest first.
    public var tenants: [Tenant] = []

    public init() {}
}
