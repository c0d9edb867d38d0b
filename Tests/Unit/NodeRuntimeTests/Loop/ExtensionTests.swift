import Foundation
import MartletEnvironment
import MartletGroups
import MartletModel
import MartletNodeRuntime
import MartletRaftCore
import MartletStorage
import MartletSystemEnvironment
import Testing

/// A state machine and a front that no source module knows of, on three nodes with two shards each.
@Suite final class ExtensionTests {
    private let root = NSTemporaryDirectory() + "martlet-extension-\(UUID())"
    private var nodes: [InMemoryNode] = []
    private var cutOff: Set<NodeID> = []

    init() throws {
        var settings = ShardSettings()
        settings.machines = [CounterMachine.registration]
        settings.snapshotEntries = 5
        settings.raft.catchUpEntries = 0
        try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
        let ids = (1...3).map { NodeID($0) }
        for id in ids {
            let node = InMemoryNode(
                .inMemory(id, of: ids),
                shardCount: 2,
                shardSettings: settings,
                random: SystemRandomSource(),
                fronts: [{ CounterFront($0) }]
            )
            let thread = SnapshotThread(try store(of: id))
            node.storage[0].runSnapshotJob = { thread.run($0) }
            node.send = { [unowned self] frame, target in
                guard cutOff.isDisjoint(with: [id, target]) else { return }
                nodes[Int(target.number) - 1].runtime.receive(
                    frame.joined,
                    from: id,
                    isVerified: false
                )
            }
            nodes.append(node)
        }
        pass(ticks: 60)
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    private func store(of node: NodeID) throws -> SnapshotStore<SystemDisk> {
        try SnapshotStore(on: SystemDisk(root: root), in: "n\(node)", settings: JournalSettings())
    }

    private func pass(ticks: Int) {
        for _ in 0..<ticks {
            for node in nodes { node.tick() }
            for _ in 0..<100 where nodes.contains(where: \.hasWork) {
                for node in nodes { node.settle() }
            }
        }
    }

    private func ask(_ request: String, node: Int, shard: Int) -> String {
        let front = nodes[node - 1].front(CounterFront.self, on: ShardID(shard))
        let channel = MemoryChannel(CounterSession(front))
        channel.send(Array(request.utf8))
        pass(ticks: 5)
        return String(decoding: channel.takeOutput(), as: UTF8.self)
    }

    @Test func commandsAndReadsWorkOnEveryNodeAndShard() {
        #expect(ask("++", node: 1, shard: 0) == "1\n2\n")
        #expect(ask("+", node: 2, shard: 1) == "3\n")
        #expect(ask("?", node: 3, shard: 1) == "3\n")
    }

    @Test func aLaggingNodeCatchesUpBySnapshotAndCanRestartFromIt() throws {
        cutOff = [NodeID(3)]
        pass(ticks: 60)
        #expect(ask("++++++++++++", node: 1, shard: 1).hasSuffix("\n12\n"))
        cutOff = []
        pass(ticks: 60)
        #expect(ask("?", node: 3, shard: 0) == "12\n")
        #expect(
            nodes[2].events.contains {
                if case .shard(.snapshotInstalled(.counter, _)) = $0 { true } else { false }
            }
        )

        let seeds = GroupSeed.ofNewCluster(.unknown, machines: [CounterMachine.registration])
        let found = try Recovery.snapshots(of: seeds, in: try store(of: NodeID(3)), hasPeers: true)
        let replicas = try Recovery.replicas(of: seeds, journal: [], snapshots: found.loaded)
        guard case .encoded(let snapshot)? = replicas.last?.source else {
            Issue.record("no snapshot of the counter")
            return
        }
        #expect(snapshot.chunks == ["12"])
    }
}
