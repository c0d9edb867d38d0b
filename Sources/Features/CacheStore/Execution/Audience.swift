public import MartletController
internal import MartletFormats
public import MartletModel
internal import Synchronization

/// The clients that wait for what other clients do: this node's blocked ones, and the subscribers of all nodes.
public final class Audience: Sendable {
    /// What a client can subscribe to.
    public struct Topic: Hashable, Comparable, Sendable {
        public enum Kind: UInt8, Sendable { case channel, pattern, shard }

        public let tenant: TenantID
        public let kind: Kind
        public let name: ByteSlice

        public init(_ kind: Kind, _ name: ByteSlice, of tenant: TenantID) {
            (self.kind, self.name, self.tenant) = (kind, name, tenant)
        }

        /// The channel of a `PUBLISH` or `SPUBLISH`.
        public init(publishedBy command: Command?, _ name: ByteSlice, of tenant: TenantID) {
            self.init(command == .spublish ? .shard : .channel, name, of: tenant)
        }

        public static func < (left: Topic, right: Topic) -> Bool {
            (left.tenant, left.kind.rawValue, left.name) < (
                right.tenant, right.kind.rawValue, right.name
            )
        }
    }

    /// The number of subscribers on each node that has any.
    public typealias Counts = [NodeID: Int]

    private struct Table {
        var counts: [Topic: Counts] = [:]
        var globs: [Topic: Glob] = [:]
    }

    public let blocked = BlockedClients()
    private let tables = Mutex<[TenantID: Table]>([:])
    private let isKnown = Atomic(false)

    public init() {}

    /// Whether this node reaches a majority, and has the subscriptions of all nodes that it reaches.
    public var isCurrent: Bool {
        get { isKnown.load(ordering: .acquiring) }
        set { isKnown.store(newValue, ordering: .releasing) }
    }

    public func counts(of topic: Topic) -> Counts {
        tables.withLock { $0[topic.tenant]?.counts[topic] } ?? [:]
    }

    /// Changes the number of a topic's subscribers on one node.
    public func update(_ topic: Topic, on node: NodeID, _ change: (Int) -> Int) {
        tables.withLock { tables in
            var table = tables.removeValue(forKey: topic.tenant) ?? Table()
            var counts = table.counts[topic] ?? [:]
            let count = change(counts[node] ?? 0)
            counts[node] = count > 0 ? count : nil
            table.counts[topic] = counts.isEmpty ? nil : counts
            if topic.kind == .pattern {
                table.globs[topic] = counts.isEmpty ? nil : table.globs[topic] ?? Glob(topic.name)
            }
            if !table.counts.isEmpty { tables[topic.tenant] = table }
        }
    }

    public func topics(on node: NodeID) -> [Topic] {
        tables.withLock { $0 }.values.flatMap { $0.counts.filter { $1[node] != nil }.keys }.sorted()
    }

    public func names(of kind: Topic.Kind, in tenant: TenantID) -> [ByteSlice] {
        let counts = tables.withLock { $0[tenant]?.counts } ?? [:]
        return counts.keys.filter { $0.kind == kind }.map(\.name).sorted()
    }

    /// The channel and the patterns that match it, as far as they have subscribers.
    public func matches(of channel: Topic) -> [(topic: Topic, counts: Counts)] {
        // A tenant's patterns may take long, so they are matched without the lock.
        guard let table = tables.withLock({ $0[channel.tenant] }) else { return [] }
        let globs = channel.kind == .channel ? table.globs : [:]
        let patterns = globs.compactMap { $1.matches(channel.name) ? $0 : nil }
        return ([channel] + patterns.sorted()).compactMap { topic in
            table.counts[topic].map { (topic, $0) }
        }
    }

    /// The reply to a `PUBLISH` or `SPUBLISH`.
    public func receiverCount(of channel: Topic) -> Int {
        matches(of: channel).reduce(0) { $1.counts.values.reduce($0, +) }
    }

    func receiverCount(of request: Request, in tenant: TenantID) -> Int {
        receiverCount(of: Topic(publishedBy: Command(request), request[1], of: tenant))
    }
}
