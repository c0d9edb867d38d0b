public import MartletAdministration
public import MartletController
public import MartletKeyspaceModel
public import MartletNodeRuntime

/// What in-process clients need from the fronts above them; the methods run on the home shard.
public protocol LocalFronts: Sendable {
    /// Starts a request at this node's Kafka handlers, or at another node's.
    func submit(_ request: BrokerRequest, on home: ShardRuntime)

    func release(_ scope: BrokerScope, on home: ShardRuntime)

    /// Starts a call to a keyspace or the cluster; `output` may be called before this returns.
    func start(
        _ request: DirectRequest,
        on home: ShardRuntime,
        output: @escaping (DirectOutput) -> Void
    ) -> any DirectCall

    func summarize(
        _ keyspaces: [(record: KeyspaceRecord, name: String)],
        on home: ShardRuntime,
        completion: @escaping ([KeyspaceSummary]) -> Void
    )

    /// Nil if the caller is anonymous and topics need a login.
    func topicHost(for caller: InternalCaller, on home: ShardRuntime) -> (any TopicHost)?
}
