internal import FoundationEssentials
public import MartletClientCore
internal import MartletFormats
public import MartletResources

/// The cluster's traffic between two collections, with the busiest resources first.
///
/// It encodes to the admin API's schema of the same name.
public struct Traffic: Codable, Sendable {
    /// Amounts per second.
    public struct Rates: Codable, Sendable, Equatable {
        /// Requests, or for a partition the records appended.
        public var requests = 0.0
        public var bytesIn = 0.0
        public var bytesOut = 0.0
    }

    /// A resource and its rates, which are encoded as one object.
    public struct Entry<Resource: Codable & Sendable>: Codable, Sendable {
        public var resource: Resource
        public var rates = Rates()

        public func encode(to encoder: any Encoder) throws {
            try resource.encode(to: encoder)
            try rates.encode(to: encoder)
        }
    }

    public struct Node: Codable, Sendable {
        public var name: String

        /// Cores in use.
        public var cpu: Double?
        public var memoryBytes: UInt64?
        public var diskFreeBytes: UInt64?
        public var diskTotalBytes: UInt64?
    }

    public struct Tenant: Codable, Sendable {
        public var name: String
        public var throttled = 0.0

        /// The use of each quota by its name, on the busiest node if each node counts it.
        public var usage: [String: Double] = [:]
    }

    public struct Partition: Codable, Sendable {
        public var topic: String
        public var partition: Int
        public var sizeBytes: UInt64 = 0

        /// The number of partitions of the topic.
        var partitionCount = 1

        private enum CodingKeys: CodingKey { case topic, partition, sizeBytes }
    }

    public struct Keyspace: Codable, Sendable {
        public var name: String
        public var sizeBytes: UInt64 = 0
    }

    /// What makes a resource busy.
    public enum Order: Sendable { case bytes, requests }

    public var timeMs: Int64
    public var total = Rates()

    /// The members that lack one of the two samples, or have restarted in between.
    public var missingNodes: [String] = []

    /// Sorted by name; nil for a tenant's admin.
    public var nodes: [Entry<Node>]?
    public var tenants: [Entry<Tenant>] = []

    /// Only those with traffic in the interval.
    public var partitions: [Entry<Partition>] = []
    public var keyspaces: [Entry<Keyspace>] = []

    /// Nil unless it was asked for.
    var history: RecentTraffic?

    /// Computes rates from two collections of the traffic section, each member's by its own clock.
    public init(from earlier: [MemberAnswer], to later: [MemberAnswer], order: Order = .bytes) {
        timeMs = Date().milliseconds
        var sums = TrafficSums()
        for member in later {
            guard let new = member.report?.traffic,
                let old = earlier.first(where: { $0.id == member.id })?.report?.traffic,
                new.boot == old.boot, old.uptimeMs >= 0, new.uptimeMs > old.uptimeMs
            else {
                missingNodes.append(member.name)
                continue
            }
            sums.add(from: old, to: new, node: member.name)
        }
        total = sums.total
        nodes = later.contains { $0.report?.traffic?.process != nil } ? sums.nodes : nil
        tenants = order.sort(sums.tenants)
        partitions = order.sort(sums.partitions).filter { $0.rates != Rates() }
        keyspaces = order.sort(sums.keyspacesAndPrefixes)
    }

    /// Keeps only the busiest tenants, partitions and keyspaces.
    public func limited(to count: Int) -> Traffic {
        var traffic = self
        traffic.tenants = Array(tenants.prefix(count))
        traffic.partitions = Array(partitions.prefix(count))
        traffic.keyspaces = Array(keyspaces.prefix(count))
        return traffic
    }

    /// Puts the durable prefixes that `names` knows in the place of their IDs.
    public func resolving(_ names: PrefixNames) -> Traffic {
        var traffic = self
        for index in keyspaces.indices {
            traffic.keyspaces[index].resource.name = names.resolving(keyspaces[index].resource.name)
        }
        return traffic
    }
}

extension Traffic.Order {
    /// Equally busy resources are ordered by their keys.
    fileprivate func sort<Key: Comparable, Resource>(
        _ entries: [Key: Traffic.Entry<Resource>]
    ) -> [Traffic.Entry<Resource>] {
        func load(_ rates: Traffic.Rates) -> (Double, Double) {
            let bytes = rates.bytesIn + rates.bytesOut
            return self == .bytes ? (bytes, rates.requests) : (rates.requests, bytes)
        }
        return entries.sorted { left, right in
            let loads = (load(left.value.rates), load(right.value.rates))
            return loads.0 == loads.1 ? left.key < right.key : loads.0 > loads.1
        }.map(\.value)
    }
}

extension KeyspaceAPI {
    /// Measures the cluster's traffic for a second.
    ///
    /// - Parameter historyMs: How far back the result's history reaches, if the nodes remember that much.
    /// - Returns: All resources, or for a tenant's admin those of its tenant.
    /// - Throws: `ClientError.refused` unless the caller administers the cluster or its tenant.
    public func traffic(historyMs: Int64 = 0) async throws(ClientError) -> Traffic {
        let earlier = try await reports(historyMs > 0 ? [.traffic, .trafficHistory] : [.traffic])
        let start = Date().milliseconds
        // Cancellation only shortens the interval.
        try? await Task.sleep(for: .seconds(1))
        var traffic = Traffic(from: earlier, to: try await reports([.traffic]))
        if historyMs > 0 { traffic.history = RecentTraffic(earlier, spanMs: historyMs, at: start) }
        return traffic
    }
}

extension Traffic.Entry {
    public init(from decoder: any Decoder) throws {
        try self.init(resource: Resource(from: decoder), rates: Traffic.Rates(from: decoder))
    }
}
