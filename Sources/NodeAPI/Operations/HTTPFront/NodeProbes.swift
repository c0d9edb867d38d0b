public import Hummingbird

/// The node's health checks, version and metrics, as the HTTP front sees them.
///
/// The etcd port serves the same routes, so the node builds the whole response.
public protocol NodeProbes: Sendable {
    /// Returns the response to a request for `/health`, `/livez`, `/readyz`, `/version` or `/metrics`.
    ///
    /// This method can be called from any task, and must return promptly if that task is cancelled.
    func respond(to request: HTTPRequest, on connection: HTTPConnection) async -> Response
}
