public import NIOCore
internal import NIOSSL
internal import Synchronization

/// Limits open connections by closing those of the owner that has the most.
///
/// A client is unknown until it has sent a request, so rejecting new connections instead would let idle
/// ones lock out health checks and admins.
public final class ConnectionPool<Owner: Hashable & Sendable>: Sendable {
    private struct Entry {
        let channel: any Channel
        let lastUse: UInt64
    }

    private struct State {
        var owners: [ObjectIdentifier: Owner] = [:]
        var entries: [Owner: [ObjectIdentifier: Entry]] = [:]
        var clock: UInt64 = 0

        var largest: Owner? { entries.max { $0.value.count < $1.value.count }?.key }

        mutating func insert(_ channel: any Channel, of owner: Owner) {
            let key = ObjectIdentifier(channel)
            clock += 1
            owners[key] = owner
            entries[owner, default: [:]][key] = Entry(channel: channel, lastUse: clock)
        }

        mutating func remove(_ key: ObjectIdentifier) -> Entry? {
            guard let owner = owners.removeValue(forKey: key) else { return nil }
            let entry = entries[owner]?.removeValue(forKey: key)
            if entries[owner]?.isEmpty == true { entries[owner] = nil }
            return entry
        }
    }

    /// The connections among which the least recently used one is closed.
    private static var sampleCount: Int { 64 }

    private let limit: Int
    private let state = Mutex(State())

    public init(limit: Int) { self.limit = limit }

    /// The owner that the next connection would displace; nil while there is room.
    public var nextDisplaced: Owner? {
        state.withLock { $0.owners.count < limit ? nil : $0.largest }
    }

    /// Counts a connection until it closes, and closes another if the pool is full.
    public func add(_ channel: any Channel, of owner: Owner) {
        let displaced = state.withLock { state -> Entry? in
            defer { state.insert(channel, of: owner) }
            guard state.owners.count >= limit, let largest = state.largest,
                let oldest = state.entries[largest]?.prefix(Self.sampleCount)
                    .min(by: { $0.value.lastUse < $1.value.lastUse })
            else { return nil }
            return state.remove(oldest.key)
        }
        let key = ObjectIdentifier(channel)
        channel.closeFuture.whenComplete { _ in self.state.withLock { _ = $0.remove(key) } }
        guard let displaced = displaced?.channel else { return }
        // Closing through the TLS handler would keep the descriptor until the client answers.
        displaced.eventLoop.execute {
            let tls = try? displaced.pipeline.syncOperations.context(
                handlerType: NIOSSLServerHandler.self
            )
            if let tls { tls.close(promise: nil) } else { displaced.close(promise: nil) }
        }
    }

    /// Records a use of the connection, which belongs to `owner` from now on.
    func noteUse(of channel: any Channel, by owner: Owner) {
        state.withLock {
            if $0.remove(ObjectIdentifier(channel)) != nil { $0.insert(channel, of: owner) }
        }
    }
}
