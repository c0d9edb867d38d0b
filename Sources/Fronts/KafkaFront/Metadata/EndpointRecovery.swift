internal import MartletBytes
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Recovers Kafka listeners that were dropped from this node's metadata; it runs on the home shard.
///
/// A snapshot written below feature level 6 omits them. Their node cannot notice that if its own copy of
/// the metadata is complete, so this node asks it to register again.
final class EndpointRecovery: RequestHandler {
    private struct Request: PeerMessage {
        static let kind = PeerMessageKind.registration
        var encoded: ByteSlice { ByteSlice([Self.kind.rawValue]) }

        init() {}
        init(decoding bytes: ByteSlice) throws(DecodeError) {
            guard bytes == encoded else { throw .malformed("invalid registration request") }
        }
    }

    /// The minimum time between two requests to a node, and between two registrations in response.
    private static let intervalNanoseconds: UInt64 = 2_000_000_000

    unowned let context: HandlerContext
    private var nextRequest = Instant.zero
    private var nextRegistration = Instant.zero

    init(context: HandlerContext) {
        self.context = context
        context.peers.handle(Request.self) { _, _ in self.registerAgain() }
    }

    /// Sends a request to the nodes whose listeners are missing.
    func tick() {
        guard now >= nextRequest else { return }
        nextRequest = now + Self.intervalNanoseconds
        for peer in shard.metadata?.nodes ?? []
        where peer.hasLostKafkaEndpoints && peer.id != node && !shard.isDown(peer.id) {
            context.peers.send(Request(), to: peer.id)
        }
    }

    /// Repeats this node's registration, once for all nodes that ask within the interval.
    private func registerAgain() {
        guard now >= nextRegistration else { return }
        nextRegistration = now + Self.intervalNanoseconds
        // The read keeps it from repeating an outdated registration.
        context.syncMetadata { [self] isCurrent in
            guard isCurrent, let record = shard.metadata?.node(node), !record.hasLostKafkaEndpoints
            else { return }
            shard.propose(.nodeRegistered(record))
        }
    }
}
