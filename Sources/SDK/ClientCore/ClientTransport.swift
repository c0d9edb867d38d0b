public import NIOCore

/// A replacement for TCP, by which a client inside a node reaches the cluster's front ends.
public protocol ClientTransport: Sendable {
    /// The endpoint that stands for a broker, in place of its advertised address.
    func endpoint(ofBroker id: Int32) -> Endpoint

    /// Opens a channel on `loop`, where `initializer` adds its handlers before it becomes active.
    func connect(
        to endpoint: Endpoint,
        on loop: any EventLoop,
        initializer: @escaping @Sendable (any Channel) throws -> Void
    ) -> EventLoopFuture<any Channel>
}
