internal import MartletModel

/// A lock that this process holds.
public struct DistributedLock: Sendable {
    /// The key that stands for this holder: the lock's name, a slash and the lease in hexadecimal.
    public let key: Key<String>

    /// A number that is greater than that of every earlier holder of the lock.
    ///
    /// Pass it to other systems, so that they can reject the requests of a former holder.
    public let fencingToken: Int64

    /// The lease that keeps the lock, to which further keys may be attached.
    public let lease: Lease
}

/// This process's term as the leader of an election.
public struct Leadership: Sendable {
    let lock: DistributedLock
    let channel: CoordinationChannel

    /// A number that is greater than that of every earlier leader of the election.
    public var fencingToken: Int64 { lock.fencingToken }

    /// The lease that keeps the leadership, to which further keys may be attached.
    public var lease: Lease { lock.lease }

    /// Replaces the value that observers of the election see.
    ///
    /// - Parameter value: The new value.
    /// - Throws: ``MartletError``, with the code `leaseLost` if the leadership has ended.
    public func proclaim(_ value: String) async throws {
        let write = try KeyTransaction()
            .when(.holding(lock))
            .then(.put(lock.key, value, lease: lease.id))
        guard try await channel.commit(write, .write).succeeded else {
            throw lease.lose("the leader's key was deleted")
        }
    }
}

/// The leader of an election, as any client sees it.
public struct ElectionLeader: Sendable, Hashable {
    /// The value with which the leader campaigned or that it last proclaimed.
    public let value: String

    /// The leader's fencing token.
    public let fencingToken: Int64

    init(_ pair: KeyValue) {
        value = pair.value.text
        fencingToken = pair.createRevision
    }
}
