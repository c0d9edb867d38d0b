internal import MartletGroups
public import MartletModel
public import MartletPeerWire
internal import Synchronization

/// The part of a running node that its shards share: mailboxes, fronts, peer state and shutdown.
///
/// A driver creates one `NodeRuntime`, and then one ``ShardRuntime`` on each shard's thread. The module
/// has no threads, sockets, files or timers of its own, so the server, the simulator and tests all run
/// the same loop. Every method of this class may be called on any thread.
public final class NodeRuntime: Sendable {
    public let settings: RuntimeSettings

    /// The mailboxes, indexed by shard.
    let mailboxes: [ShardMailbox]
    let fronts: [FrontFactory]
    let shutdown: ShutdownBarrier
    let quotas = QuotaLedger()
    let values = ValueLedger()

    /// The audit events of all shards.
    public let audit = AuditQueue()
    public let logins = LoginService()
    private let connectedPeers = Mutex<[NodeID]>([])

    /// Creates the shared state of a node.
    ///
    /// - Parameters:
    ///   - settings: The node's identity.
    ///   - shardCount: The number of shard runtimes that the driver will create.
    ///   - fronts: The protocols to serve; each shard gets one instance of each.
    ///   - wake: Called on the posting thread when a shard's mailbox stops being empty. The driver must
    ///     then call ``ShardRuntime/drainMailbox()`` on that shard's thread, but not from within `wake`.
    public init(
        _ settings: RuntimeSettings,
        shardCount: Int,
        fronts: [FrontFactory],
        wake: @escaping @Sendable (ShardID) -> Void
    ) {
        precondition(shardCount > 0, "a node needs a shard")
        self.settings = settings
        self.fronts = fronts
        mailboxes = (0..<shardCount).map { number in ShardMailbox { wake(ShardID(number)) } }
        shutdown = ShutdownBarrier(shardCount: shardCount)
    }

    public var shardCount: Int { mailboxes.count }

    public func mailbox(of shard: ShardID) -> ShardMailbox { mailboxes[shard.number] }

    /// Takes a frame from a peer; its checksum is verified unless the transport has done that.
    ///
    /// `shard` decodes it, and passes on the items that are not its own.
    public func receive(
        _ frame: ByteSlice,
        from peer: NodeID,
        isVerified: Bool = false,
        on shard: ShardID = .home
    ) {
        mailbox(of: shard).post(.frame(frame, from: peer, isVerified: isVerified))
    }

    /// Takes an event of a peer connection.
    public func report(_ event: PeerEvent) {
        switch event {
        case .connected(let peer): connectedPeers.withLock { $0.append(peer) }
        case .disconnected(let peer, _): connectedPeers.withLock { $0.removeAll { $0 == peer } }
        case .portClosed(let peer):
            for mailbox in mailboxes { mailbox.post(.task { $0.failOver(from: peer) }) }
        case .roundTrip, .removed, .recognized, .refused: break
        }
        mailbox(of: .home).post(.peerEvent(event))
    }

    /// Runs `body` later on a shard's thread, with that shard's front of the given type.
    ///
    /// This is how asynchronous code, such as an HTTP server, calls into a front.
    public func execute<Front: ProtocolFront>(
        on shard: ShardID,
        with front: Front.Type,
        _ body: @escaping @Sendable (Front) -> Void
    ) {
        mailbox(of: shard).post(FrontWork(front, [body]))
    }

    /// Starts a graceful shutdown, which proceeds as the shards tick; call it at most once.
    ///
    /// If `transfersLeadership` is true the node first hands its groups to other nodes. `completion`
    /// runs on a shard's thread once every shard has answered its clients or timed out.
    public func beginShutdown(transfersLeadership: Bool, completion: @escaping @Sendable () -> Void)
    {
        shutdown.begin(transfersLeadership: transfersLeadership, completion: completion)
    }

    /// Makes the mailboxes drop all messages, so that the shards' threads can be stopped.
    public func close() {
        for mailbox in mailboxes { mailbox.close() }
    }

    func isConnected(to peer: NodeID) -> Bool { connectedPeers.withLock { $0.contains(peer) } }
}
