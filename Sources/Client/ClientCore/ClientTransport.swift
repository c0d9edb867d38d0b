/// A replacement for TCP, by which a client inside a node reaches the cluster's front ends.
public protocol ClientTransport: Sendable {
    /// The endpoint that stands for a broker, in place of its advertised address.
    func endpoint(ofBroker id: Int32) -> Endpoint

    /// Returns the descriptor of a connected stream socket, which the client then owns.
    func connect(to endpoint: Endpoint) async throws(ConnectionFailure) -> CInt
}
