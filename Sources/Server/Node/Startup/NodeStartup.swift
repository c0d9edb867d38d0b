public import MartletNodeRuntime
public import MartletNodeSettings
internal import MartletStorage
public import MartletSystemEnvironment

/// A start up to the recovery of the shards: the node knows its cluster and ID, and owns its directory.
public struct NodeStartup: Sendable {
    /// The settings, completed by the cluster's admission and by `node.json`.
    public internal(set) var configuration: NodeConfiguration
    public let directory: DataDirectory
    let certificates: CertificateStore
    let tokens: OIDCVerifier?
    let keys: UnlockedKeys?

    /// Founds, joins, resumes or forces a cluster; `nodeCount` nodes share this process.
    public init(
        _ given: NodeConfiguration,
        nodeCount: Int = 1,
        on machine: any NodeMachine,
        log: Log
    ) async throws(CLIError) {
        certificates = try CertificateStore(given, log: log)
        tokens = try await given.startTokenVerifier(log: log)
        // Before joining, so that a key that cannot be used changes nothing in the cluster either.
        keys = try await UnlockedKeys.forNode(given)
        let given = try await given.admitted(tls: certificates.peer, on: machine)
        try given.checkMemberID(in: certificates.peer)
        try certificates.use(given.listeners)
        directory = try DataDirectory.open(
            for: given,
            shards: try given.shardRequest(nodeCount: nodeCount),
            keys: keys?.directoryKeys
        )
        if let keys { log.tell(keys.logRecord) }
        configuration = try await ForcedStart(
            configuration: given.completed(origin: directory.origin, joiners: directory.others),
            directory: directory,
            cipher: keys?.cipher,
            tls: certificates.peer,
            machine: machine,
            log: log
        ).run()
        try configuration.checkFirstStart(in: directory)
    }
}
