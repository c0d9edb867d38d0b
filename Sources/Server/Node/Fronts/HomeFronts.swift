internal import MartletAdministration
internal import MartletController
internal import MartletEtcdFront
internal import MartletGroups
internal import MartletKafkaFront
internal import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletNodeClient
internal import MartletNodeRuntime
internal import MartletSessions

/// Connects in-process clients to the home shard's fronts.
struct HomeFronts: LocalFronts {
    /// The listener whose brokers and authentication mode Kafka clients get; nil if the node has none.
    let kafka: KafkaListener?

    func submit(_ request: BrokerRequest, on home: ShardRuntime) {
        home.front(KafkaFront.self).submit(request, on: listener(on: home.shard))
    }

    func release(_ scope: BrokerScope, on home: ShardRuntime) {
        home.front(KafkaFront.self).release(scope)
    }

    func start(
        _ request: DirectRequest,
        on home: ShardRuntime,
        output: @escaping (DirectOutput) -> Void
    ) -> any DirectCall {
        home.front(EtcdFront.self).start(request, output: output)
    }

    func summarize(
        _ keyspaces: [(record: KeyspaceRecord, name: String)],
        on home: ShardRuntime,
        completion: @escaping ([KeyspaceSummary]) -> Void
    ) {
        home.front(EtcdFront.self).summarize(keyspaces, completion: completion)
    }

    func topicHost(for caller: InternalCaller, on home: ShardRuntime) -> (any TopicHost)? {
        caller.identity.isAnonymous && listener(on: home.shard).requiresPassword
            ? nil : home.front(KafkaFront.self).topicHost
    }

    /// A node without a listener borrows another's name.
    ///
    /// It cannot see whether that one requires a password, and assumes so if the cluster has users.
    private func listener(on shard: Shard) -> KafkaListener {
        if let kafka { return kafka }
        let image = shard.metadata ?? MetadataImage()
        let name = image.nodes.lazy.compactMap { $0.advertisedKafkaEndpoints.first?.name }.first
        return KafkaListener(
            name: name ?? "",
            isEncrypted: true,
            requiresPassword: !image.users.users.isEmpty
        )
    }
}
