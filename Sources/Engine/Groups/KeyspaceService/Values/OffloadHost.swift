public import MartletEnvironment
public import MartletKeyspace
public import MartletModel
public import MartletStorage
internal import Synchronization

/// The threads and the disk from which a shard's keyspaces get their evicted values.
public struct ValueEnvironment: Sendable {
    public typealias Opener = @Sendable (GroupID, ValueManifest) -> any ValueSource

    /// Threads for reads and repairs.
    public var readers: any Workers

    /// Threads for committed commands and the watches that these wait for, which must not queue behind long reads.
    public var appliers: any Workers

    /// Makes a source that retains the manifest; any thread calls it, even the shard, so it must do no I/O.
    public var open: Opener

    public init(readers: any Workers, appliers: any Workers, open: @escaping Opener) {
        self.readers = readers
        self.appliers = appliers
        self.open = open
    }
}

/// What a shard's driver provides so that keyspaces can work off the shard.
public struct OffloadHost {
    public typealias Message = @Sendable (KeyspaceService) -> Void

    public let values: ValueEnvironment
    let ledger: ValueLedger
    let random: any RandomSource

    /// Runs a message on the shard, before a later turn; any thread may call it.
    let post: @Sendable (@escaping Message) -> Void

    public init(
        values: ValueEnvironment,
        ledger: ValueLedger,
        random: any RandomSource,
        post: @escaping @Sendable (@escaping Message) -> Void
    ) {
        self.values = values
        self.ledger = ledger
        self.random = random
        self.post = post
    }

    func open(_ group: GroupID, _ files: ValueManifest) -> any ValueSource {
        values.open(group, files)
    }

    /// Runs `work` on one of the threads, and then `completion` on the shard, unless the node stops.
    func offload<Value: Sendable>(
        to workers: any Workers,
        _ work: @escaping @Sendable () -> Value,
        completion: @escaping @Sendable (KeyspaceService, Value) -> Void
    ) {
        _ = workers.submit(.continuation) { [post] in
            let value = work()
            post { completion($0, value) }
        }
    }

    /// Frees a replaced state off the shard, because that takes time in proportion to its size.
    func discard(_ keyspace: consuming Keyspace) {
        // The shard could be the last to release the job, and with it a plain capture.
        let garbage = Mutex<Keyspace?>(keyspace)
        _ = values.readers.submit(.continuation) { garbage.withLock { $0 = nil } }
    }
}
