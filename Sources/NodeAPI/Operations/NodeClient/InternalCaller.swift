public import MartletController
public import MartletNodeRuntime

/// The user on whose behalf an in-process client calls.
public struct InternalCaller: Sendable, Equatable {
    public var identity: Identity

    /// The user's IP address, to which ACLs and the audit log refer.
    public var host: String

    public init(identity: Identity, host: String) {
        self.identity = identity
        self.host = host
    }

    public var peer: SessionPeer { SessionPeer(host: host, isLoopback: false) }
}
