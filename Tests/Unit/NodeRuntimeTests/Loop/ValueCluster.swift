import Foundation
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import MartletRaftCore
import MartletStorage
import MartletSystemEnvironment
import Synchronization
import Testing

/// Nodes with real value files and a cache of two values, whose reads and snapshots a test can hold.
final class ValueCluster {
    static let valueBytes = 1_000

    private(set) var nodes: [ValueNode] = []
    private let root = NSTemporaryDirectory() + "martlet-values-\(UUID())"
    private var lastRequest: UInt64 = 0

    init(
        nodes count: UInt64 = 1,
        flushBytesMin: Int = 1,
        _ configure: (inout ShardSettings) -> Void = { _ in }
    ) throws {
        var settings = ShardSettings()
        settings.scrubBytesPerSecond = 0
        settings.values.filesFromBytes = 4 * Self.valueBytes
        settings.values.cacheBytes = 2 * Self.valueBytes
        settings.values.unflushedBytesMin = 1
        settings.values.cleaningDelayTicks = 1
        configure(&settings)
        try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
        let ids = (1...count).map { NodeID($0) }
        for id in ids {
            let member = try ValueNode(
                id,
                of: ids,
                settings: settings,
                root: root,
                flushBytesMin: flushBytesMin
            )
            member.node.send = { [unowned self] frame, target in
                nodes[Int(target.number) - 1].node.runtime.receive(frame.joined, from: id)
            }
            nodes.append(member)
        }
        pass(ticks: 100)
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    var leader: ValueNode { nodes.first(where: \.replica.isLeader) ?? nodes[0] }

    static func key(_ number: Int) -> ByteSlice { ByteSlice(Array("k\(number)".utf8)) }

    static func value(_ number: Int) -> ByteSlice {
        ByteSlice([UInt8](repeating: UInt8(truncatingIfNeeded: number), count: valueBytes))
    }

    func settle() {
        while nodes.count(where: { $0.step() }) > 0 {}
    }

    func pass(ticks: Int) {
        for _ in 0..<ticks {
            for member in nodes { member.node.tick() }
            settle()
        }
    }

    /// Writes the keys from `k0` on, and waits until the cache has evicted what it must.
    func fill(keys count: Int = 20) {
        for number in 0..<count {
            put(PutRequest(key: Self.key(number), value: Self.value(number)))
            pass(ticks: 1)
        }
        pass(ticks: 5)
    }

    @discardableResult
    func put(_ request: PutRequest) -> Waiter { propose(.put, request.encoded) }

    @discardableResult
    func propose(_ kind: CommandKind, _ body: ByteSlice) -> Waiter {
        request { $0.propose(kind, body: body, to: .defaultKeyspace, for: $1) }
    }

    func request(_ body: (Shard, Waiter) -> Void) -> Waiter {
        lastRequest += 1
        let waiter = Waiter(client: 1, request: lastRequest)
        body(leader.node.home, waiter)
        settle()
        return waiter
    }

    func result(of waiter: Waiter) -> CompletionResult? {
        let found = nodes.flatMap(\.front.completions).filter { $0.waiter == waiter }
        #expect(found.count <= 1, "a request has one outcome")
        return found.first?.result
    }

    func response(to waiter: Waiter) -> KeyspaceResponse? {
        if case .applied(.success(let response)) = result(of: waiter) { response } else { nil }
    }

    func refusal(of waiter: Waiter) -> Refusal? {
        if case .refused(let refusal) = result(of: waiter) { refusal } else { nil }
    }
}

final class ValueNode {
    final class Recorder: ProtocolFront {
        var completions: [Completion] = []
        var events: [MartletModel.Event] = []
        let connectionCount = 0

        func advance(to now: Instant) {}
        func flush() {}
        func beginShutdown() {}

        func deliver(_ effects: ShardEffects) {
            completions += effects.completions
            events += effects.watches.flatMap(\.response.events)
        }
    }

    private final class Faults: Sendable { let failsReads = Mutex(false) }

    private final class Source: ValueSource {
        let read: @Sendable (ValueHandle) -> ByteSlice?

        init(_ read: @escaping @Sendable (ValueHandle) -> ByteSlice?) { self.read = read }

        func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
            guard let value = read(handle) else { throw .unreadable(handle) }
            return value
        }
    }

    let node: InMemoryNode
    let machine: KeyspaceMachine
    let replica: Replica
    var holdsWorkers = false
    var holdsSnapshots = false
    var failsSaves = false
    var failsReads = false {
        didSet { faults.failsReads.withLock { [failsReads] in $0 = failsReads } }
    }
    private(set) var deletedFiles: [UInt64] = []

    private let faults = Faults()
    private let thread: SnapshotThread<SystemDisk>
    private var jobs: [SnapshotJob] = []

    init(
        _ id: NodeID,
        of ids: [NodeID],
        settings: ShardSettings,
        root: String,
        flushBytesMin: Int
    ) throws {
        let folder = "n\(id)"
        node = InMemoryNode(
            .inMemory(id, of: ids),
            shardSettings: settings,
            random: SystemRandomSource(),
            openValues: { [faults] group, files in
                Source { handle in
                    guard !faults.failsReads.withLock({ $0 }) else { return nil }
                    let reader = ValueReader(on: SystemDisk(root: root), in: folder)
                    return try? reader.value(of: handle, in: files, group: group)
                }
            },
            fronts: [{ _ in Recorder() }]
        )
        let shard = node.home
        machine = try #require(shard.keyspace(.defaultKeyspace))
        replica = try #require(shard.engine.replicas[.defaultKeyspace])
        var files = ValueFileSettings()
        files.flushBytesMin = flushBytesMin
        let disk = SystemDisk(root: root)
        let store = try SnapshotStore(on: disk, in: folder, settings: JournalSettings())
        thread = SnapshotThread(store, valueFiles: files)
        node.storage[0].runSnapshotJob = { [unowned self] in
            jobs.append($0)
            return nil
        }
    }

    var front: Recorder { node.front(Recorder.self) }
    var usage: ValueUsage { node.home.keyspaces.valueUsage }

    func value(of key: ByteSlice) throws -> ByteSlice? {
        try machine.readable().range(RangeRequest(key: key)).kvs.first?.value
    }

    /// Runs a turn, or else a job; returns false if there is neither.
    func step() -> Bool {
        if node.step() || !holdsWorkers && node.workers.runNext() { return true }
        guard !holdsSnapshots, !jobs.isEmpty else { return false }
        node.runtime.mailbox(of: .home).post(.storage(run(jobs.removeFirst())))
        return true
    }

    private func run(_ job: SnapshotJob) -> StorageCompletion {
        if case .deleteValueFiles(_, let numbers) = job { deletedFiles += numbers }
        guard failsSaves, case .save(let group, let metadata, _) = job else {
            return thread.run(job)
        }
        return .snapshotNotSaved(group, metadata, "no space")
    }
}
