internal import MartletController
internal import MartletKafkaFront
internal import MartletSessions

/// The user on whose behalf an in-process client calls.
struct InternalCaller: Sendable, Equatable {
    var identity: Identity

    /// The user's IP address, to which ACLs and the audit log refer.
    var host: String

    var peer: SessionPeer { SessionPeer(host: host, isLoopback: false) }

    func kafkaSession(on front: KafkaFront, listener: KafkaListener) -> KafkaSession {
        let session = KafkaSession(front, listener: listener)
        session.isInternal = true
        if !identity.isAnonymous { session.authenticate(as: identity) }
        return session
    }
}
