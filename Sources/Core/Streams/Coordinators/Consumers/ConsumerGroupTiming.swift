/// The timing of one group of the consumer protocol (KIP-848), in milliseconds.
public struct ConsumerGroupTiming: Sendable, Equatable {
    /// How long a member may go without a heartbeat before it is removed.
    public var sessionTimeout: Int32

    /// How often members are told to send heartbeats.
    public var heartbeatInterval: Int32

    /// The minimum time between two computations of the target assignment (KIP-1263).
    public var assignmentInterval: Int32 = 0
}
