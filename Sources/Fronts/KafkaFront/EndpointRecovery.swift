internal import Bytes
internal import Controller
internal import Model

/// Recovers Kafka listeners that were dropped from this node's metadata.
///
/// A snapshot written below feature level 6 omits them. Their node cannot notice that if its own copy of
/// the metadata is complete, so this node asks it to register again.
struct EndpointRecovery {
    /// The peer message that asks for a registration; it shares its first byte with `QuorumMessage`.
    static let request = ByteSlice([0x42] as [UInt8])

    /// The minimum time between two requests to a node, and between two registrations in response.
    private static let intervalNanoseconds: UInt64 = 2_000_000_000

    private var nextRequest = Instant.zero
    private var nextRegistration = Instant.zero

    /// The nodes to send `request` to now.
    mutating func nodesToAsk(in image: @autoclosure () -> MetadataImage?, now: Instant) -> [NodeID]
    {
        guard now >= nextRequest else { return [] }
        nextRequest = now + Self.intervalNanoseconds
        return (image()?.nodes ?? []).filter(\.hasLostKafkaEndpoints).map(\.id)
    }

    /// Whether to respond to a request; one registration serves all nodes that asked.
    mutating func shouldRegister(now: Instant) -> Bool {
        guard now >= nextRegistration else { return false }
        nextRegistration = now + Self.intervalNanoseconds
        return true
    }
}
