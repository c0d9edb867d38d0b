internal import MartletClientCore
internal import MartletEnvironment
internal import MartletEtcdWire
public import MartletGroups
public import MartletModel
public import MartletNodeRuntime
public import MartletNodeSettings
public import MartletStorage
public import MartletSystemEnvironment
internal import NIOCore
internal import NIOPosix
internal import NIOSSL
internal import Synchronization

/// The sockets and storage threads that a node uses before it runs, which the simulator replaces.
public protocol NodeMachine: Sendable {
    /// Asks a peer port for its cluster's ID and members.
    func ask(
        _ peer: Address,
        tls: PeerTLS?
    ) async -> Result<MemberQuery.Answer, MemberQuery.Failure>

    /// Asks the first client port that answers for the current members.
    func memberList(from endpoints: [Address], tls: PeerTLS?) async throws -> MemberListResponse

    /// Recovers a directory's shards without starting them.
    func openStorage(
        in directory: DataDirectory,
        of configuration: NodeConfiguration,
        cipher: DataCipher?,
        log: Log
    ) async throws(CLIError) -> any StoppedStorage
}

/// The recovered shards of a node that is not running.
public protocol StoppedStorage: SurvivorStorage {
    /// The replicas of the groups that every cluster begins with.
    var seeded: [RecoveredReplica] { get }

    /// The other replicas, indexed by shard.
    var held: [HeldReplicas] { get }
    var isDamaged: Bool { get }

    /// `path` is that of the data directory.
    func valueReader(at path: String) -> Survivor.ReadValue
    func close()
}

public struct SystemMachine: NodeMachine {
    public init() {}

    public func ask(
        _ peer: Address,
        tls: PeerTLS?
    ) async -> Result<MemberQuery.Answer, MemberQuery.Failure> {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        return await MemberQuery.ask(host: peer.host, port: peer.port, tls: tls, on: loop)
    }

    public func memberList(
        from endpoints: [Address],
        tls: PeerTLS?
    ) async throws -> MemberListResponse {
        var client = tls?.client.configuration
        client?.applicationProtocols = ["h2"]
        return try await EtcdClient.withConnection(
            to: endpoints.map { Endpoint(host: $0.host, port: $0.port) },
            ClientAccess(tls: try client.map { try NIOSSLContext(configuration: $0) })
        ) { try await $0.call(.memberList, MemberListRequest(linearizable: true)) }
    }

    public func openStorage(
        in directory: DataDirectory,
        of configuration: NodeConfiguration,
        cipher: DataCipher?,
        log: Log
    ) async throws(CLIError) -> any StoppedStorage {
        try await NodeStorage.recover(for: configuration, in: directory, cipher: cipher, log: log)
    }
}

extension NodeStorage: StoppedStorage {
    var seeded: [RecoveredReplica] { shards[ShardID.home.number].replicas }
    var held: [HeldReplicas] { shards.map(\.held) }
    var isDamaged: Bool { shards.contains(where: \.isDamaged) }

    func run(_ job: SnapshotJob, on shard: ShardID) async -> StorageCompletion? {
        await shards[shard.number].storage.run(job)
    }

    func run(_ job: JournalJob, on shard: ShardID) async -> StorageCompletion? {
        await shards[shard.number].storage.run(job)
    }

    func valueReader(at path: String) -> Survivor.ReadValue {
        let readers = Mutex<[ShardID: ValueReader<GroupsDisk>]>([:])
        let ciphers = shards.map(\.storage.cipher)
        return { (handle, files, group, shard) throws(StorageError) in
            try readers.withLock { (readers) throws(StorageError) in
                let reader =
                    readers[shard]
                    ?? ValueReader(
                        on: shard.groupsDisk(
                            on: SystemDisk(root: path),
                            cipher: ciphers[shard.number]
                        ),
                        in: shard.groupsFolder
                    )
                readers[shard] = reader
                return try reader.value(of: handle, in: files, group: group)
            }
        }
    }

    func close() { for shard in shards { shard.storage.stop() } }
}
