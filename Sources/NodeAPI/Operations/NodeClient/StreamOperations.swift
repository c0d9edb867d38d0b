/// The operations on topics and groups that the home shard offers to callers inside the node.
public protocol StreamOperations {
    /// Starts a request at this node's handlers, or at another node's.
    func submit(_ request: BrokerRequest)

    /// Abandons the scope's pending requests, and frees what they hold on all nodes.
    func release(_ scope: BrokerScope)

    /// Nil if the caller is anonymous and topics need a login.
    func topicHost(for caller: InternalCaller) -> (any TopicHost)?
}
