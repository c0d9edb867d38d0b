/// Why a ``TestCluster`` could not do what a test asked for.
public struct TestClusterError: Error, CustomStringConvertible {
    /// The kind of failure.
    public enum Code: Sendable {
        /// The node count, a setting or a node is not valid for this cluster.
        case invalidArgument

        /// A node could not create its files, read its certificates or listen.
        case cannotStart

        /// Most nodes are stopped or isolated, so there can be no leader.
        case noQuorum

        /// A condition did not become true in time.
        case timedOut

        /// The cluster was shut down.
        case shutDown
    }

    /// The kind of failure.
    public let code: Code

    /// What failed, and why.
    public let description: String

    init(_ code: Code, _ description: String) {
        self.code = code
        self.description = description
    }
}
