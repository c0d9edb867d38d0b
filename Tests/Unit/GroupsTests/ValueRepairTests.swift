import Foundation
import MartletEnvironment
import MartletEtcdWire
import MartletKeyspace
import MartletModel
import MartletPeerWire
import MartletRaftCore
import MartletStorage
import MartletSystemEnvironment
import Synchronization
import Testing

@testable import MartletGroups

/// Three shards with real value files and no cache; node `victim` does not lead.
@Suite final class ValueRepairTests {
    private final class Source: ValueSource {
        let root: String
        let files: ValueManifest

        init(root: String, files: ValueManifest) { (self.root, self.files) = (root, files) }

        func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
            let reader = ValueReader(on: SystemDisk(root: root), in: "groups")
            guard let value = try? reader.value(of: handle, in: files, group: .defaultKeyspace)
            else { throw .unreadable(handle) }
            return value
        }
    }

    /// Runs jobs at once, and keeps their results for the next tick.
    private final class Mailbox: Workers {
        let messages = Mutex<[OffloadHost.Message]>([])

        func submit(_: JobAdmission, _ job: @escaping @Sendable () -> Void) -> WorkTicket? {
            job()
            return WorkTicket(number: 0)
        }

        func cancel(_ ticket: WorkTicket) {}
    }

    private let root = FileManager.default.temporaryDirectory.path + "/values-\(UUID())"
    private let group = GroupID.defaultKeyspace
    private let cluster: ShardCluster
    private var hosts: [(mailbox: Mailbox, thread: SnapshotThread<SystemDisk>)] = []
    private var (leader, victim, other): (UInt64, UInt64, UInt64) = (0, 0, 0)

    init() throws {
        var settings = ShardSettings()
        (settings.values.filesFromBytes, settings.values.inlineBytesMax) = (0, 0)
        (settings.values.cacheBytes, settings.values.unflushedBytesMin) = (0, 1)
        settings.raft.catchUpEntries = 2
        cluster = ShardCluster(nodes: 3, settings: settings)
        var files = ValueFileSettings()
        (files.blockBytes, files.flushBytesMin) = (1, 1)
        for member in cluster.members {
            let (root, mailbox) = ("\(root)/\(member.shard.node.number)", Mailbox())
            try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
            let store = try SnapshotStore(
                on: SystemDisk(root: root),
                in: "groups",
                settings: JournalSettings()
            )
            hosts.append((mailbox, SnapshotThread(store, valueFiles: files)))
            let values = ValueEnvironment(readers: mailbox, appliers: mailbox) {
                Source(root: root, files: $1)
            }
            member.shard.keyspaces.host = OffloadHost(
                values: values,
                ledger: ValueLedger(),
                random: SystemRandomSource()
            ) {
                message in mailbox.messages.withLock { $0.append(message) }
            }
        }
        leader = cluster.electLeader()
        victim = cluster.follower(of: leader)
        other = 6 - leader - victim
        run(60)
        write("a", "b", "c")
        try #require(cluster.value(of: "a", at: victim) == nil && read("a", at: victim) != nil)
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    private func run(_ ticks: Int) {
        for _ in 0..<ticks {
            cluster.tick()
            for (member, host) in zip(cluster.members, hosts) {
                let messages = host.mailbox.messages.withLock { exchange(&$0, with: []) }
                for message in messages { message(member.shard.keyspaces) }
                for job in exchange(&member.snapshotJobs, with: []) {
                    host.thread.run([job]).forEach(member.shard.completed)
                }
            }
        }
    }

    private func value(_ key: String) -> ByteSlice { ByteSlice("value of \(key)") }

    private func write(_ keys: String...) {
        for key in keys { cluster.put(ByteSlice(key), value(key), at: leader, as: 1) }
        run(30)
    }

    private func compact() throws {
        let revision = try #require(cluster[leader].shard.keyspace(group)?.keyspace.revision)
        let request = CompactionRequest(revision: revision.number)
        cluster[leader].shard.propose(.compact, body: request.encoded, to: group, for: .none)
    }

    private func read(_ key: String, at node: UInt64) -> ByteSlice? {
        let keyspace = cluster[node].shard.keyspace(group)?.readable(admits: false)
        return try? keyspace?.range(RangeRequest(key: ByteSlice(key))).kvs.first?.value
    }

    private func keyspace(at node: UInt64) -> Keyspace? {
        cluster[node].shard.keyspace(group)?.keyspace
    }

    private func paths(at node: UInt64) -> [String] {
        let files = cluster[node].shard.keyspace(group)?.files.files ?? []
        return files.map {
            "\(root)/\(node)/" + ValueFolder(in: "groups", of: group).path(of: $0.number)
        }
    }

    private func corrupt(_ key: String, at nodes: UInt64...) throws {
        for node in nodes {
            let url = URL(fileURLWithPath: try #require(paths(at: node).last))
            var bytes = try Data(contentsOf: url)
            let range = try #require(bytes.range(of: Data(value(key).array)))
            bytes[range.lowerBound] ^= 1
            try bytes.write(to: url)
        }
    }

    private func condition(at node: UInt64) -> RecordCondition? {
        cluster[node].shard.engine.replicas[group]?.recordCondition
    }

    private func steps(at node: UInt64) -> [RecordRepairStep] {
        cluster[node].facts.compactMap {
            if case .valueRepair(_, _, let step) = $0 { step } else { nil }
        }
    }

    @Test func twoReplicasRepairEachOtherWithoutTheThird() throws {
        cluster.stop(other)
        try corrupt("a", at: victim)
        try corrupt("b", at: leader)
        #expect(read("a", at: victim) == nil && read("b", at: leader) == nil)
        run(100)
        #expect(read("a", at: victim) == value("a") && read("b", at: leader) == value("b"))
        #expect(steps(at: victim) == [.found, .repaired] && condition(at: victim) == .intact)
    }

    @Test func aValueIsNotLostWhileAReplicaIsDown() throws {
        cluster.stop(other)
        try corrupt("a", at: victim, leader)
        #expect(read("a", at: victim) == nil)
        run(200)
        #expect(condition(at: victim) == .damaged && condition(at: leader) == .damaged)
        write("d")
        #expect(read("d", at: victim) == value("d"))
        cluster[other].isDown = false
        run(200)
        #expect(read("a", at: victim) == value("a") && steps(at: victim) == [.found, .repaired])
    }

    @Test func aLostValueIsNamedUntilItIsCompactedAway() throws {
        try corrupt("b", at: 1, 2, 3)
        #expect(read("b", at: victim) == nil)
        run(200)
        #expect(steps(at: victim) == [.found, .lost] && condition(at: leader) == .lost)
        let findings = cluster[victim].shard.keyspaces.repairs.findings
        #expect(findings.flatMap(\.values).map(\.key) == ["b"])
        #expect(read("c", at: victim) == value("c"))
        write("b")
        try compact()
        run(200)
        for node in [leader, victim, other] { #expect(condition(at: node) == .intact) }
    }

    @Test func aFileWithALostValueIsTransferred() throws {
        cluster.stop(victim)
        write("d", "e", "f", "g", "h")
        try corrupt("e", at: leader, other)
        cluster[victim].isDown = false
        run(600)
        #expect(read("d", at: victim) == value("d") && read("e", at: victim) == nil)
        #expect(condition(at: victim) == .lost)
    }

    @Test func anAbsentFileBlocksNoTransferAndCanBePutBack() throws {
        cluster.stop(victim)
        write("d", "e", "f", "g", "h")
        let (moved, manager) = (try #require(paths(at: leader).last), FileManager.default)
        try manager.moveItem(atPath: moved, toPath: "\(root)/moved")
        try manager.removeItem(atPath: try #require(paths(at: other).last))
        cluster[victim].isDown = false
        run(600)
        #expect(keyspace(at: victim)?.keyCount == 8 && read("h", at: victim) == nil)
        try manager.moveItem(atPath: "\(root)/moved", toPath: moved)
        run(300)
        #expect(!manager.fileExists(atPath: moved))
        for node in [leader, victim] {
            #expect(read("h", at: node) == value("h") && condition(at: node) == .intact)
        }
    }

    @Test func committedWritesOutliveTheirOperandOnceNoReplicaHasIt() throws {
        var expected = try #require(keyspace(at: leader))
        let intact = "\(root)/intact"
        try FileManager.default.copyItem(atPath: "\(root)/\(leader)", toPath: intact)
        let source = Source(
            root: intact,
            files: try #require(cluster[leader].shard.keyspace(group)?.files)
        )
        try corrupt("a", at: 1, 2, 3)
        cluster.stop(other)
        for succeeds in [false, true] {
            var compare = Compare(target: .value, key: "a", targetUnion: .value(value("b")))
            if succeeds { compare.result = .notEqual }
            let request = TxnRequest(
                compare: [compare],
                success: [RequestOp(request: .requestPut(PutRequest(key: "a", ignoreValue: true)))],
                failure: [RequestOp(request: .requestPut(PutRequest(key: "differs")))]
            )
            cluster[leader].shard.propose(.txn, body: request.encoded, to: group, for: .none)
            expected = try expected.reading(from: source).applying(.txn(request), at: .zero)
                .keyspace
        }
        run(200)
        #expect(cluster[leader].shard.keyspace(group)?.stalledValue != nil)
        cluster[other].isDown = false
        run(800)
        for node in [leader, victim, other] {
            #expect(keyspace(at: node)?.contentHash == expected.contentHash)
            #expect(read("a", at: node) == nil && condition(at: node) == .lost)
        }
    }

    @Test func aCommandWhoseValueThePeersHaveCompactedIsBypassed() throws {
        try corrupt("a", at: victim)
        cluster[victim].losesItem = {
            switch $0 {
            case .note, .snapshotChunk: true
            default: false
            }
        }
        var touch = PutRequest(key: "a")
        touch.ignoreValue = true
        cluster[leader].shard.propose(.put, body: touch.encoded, to: group, for: .none)
        write("d")
        try compact()
        run(30)
        #expect(cluster[victim].shard.keyspace(group)?.stalledValue != nil)
        cluster[victim].losesItem = nil
        run(400)
        #expect(read("a", at: victim) == value("a") && read("d", at: victim) == value("d"))
        #expect(cluster[victim].shard.status(group)?.leader == NodeID(leader))
        #expect(condition(at: victim) == .intact)
    }

    @Test func aSenderKeepsFlushingAndPinsItsFiles() throws {
        cluster.stop(victim)
        write("d", "e", "f", "g", "h")
        let sent = try #require(paths(at: leader).last)
        cluster[victim].losesItem = { if case .snapshotChunk = $0 { true } else { false } }
        cluster[victim].isDown = false
        let replica = try #require(cluster[leader].shard.engine.replicas[group])
        for _ in 0..<200 where !replica.snapshots.isStreaming { run(1) }
        write("d", "e", "f", "g", "h")
        try compact()
        write("i")
        #expect(!paths(at: leader).contains(sent) && FileManager.default.fileExists(atPath: sent))
        cluster[victim].losesItem = nil
        run(200)
        #expect(
            !FileManager.default.fileExists(atPath: sent) && read("i", at: victim) == value("i")
        )
    }

    @Test func aTransferWaitsForDiskSpace() {
        cluster.stop(victim)
        write("d", "e", "f", "g", "h")
        let installer = cluster[victim].shard.engine.snapshotInstaller
        installer.hasSpace = { _, _ in false }
        cluster[victim].isDown = false
        run(200)
        #expect(read("d", at: victim) == nil)
        installer.hasSpace = { _, _ in true }
        run(200)
        #expect(read("d", at: victim) == value("d"))
    }
}

@Suite struct ValueSearchTests {
    private let handles = (1...1_500).map {
        ValueHandle(
            history: HistoryID(seed: 7),
            position: ChangePosition(revision: Revision($0)),
            digest: ValueDigest(of: "right")
        )
    }

    @Test func wrongAndIncompleteAnswersAreNeitherCopiesNorProofOfLoss() {
        var search = ValueSearch(for: handles, having: [:], in: [NodeID(2), NodeID(3)])
        search.receive([.intact("wrong")] + Array(repeating: .intact("right"), count: 1_023))
        #expect(search.request?.peer == NodeID(2))
        search.receive([.damaged])
        #expect(search.request?.peer == NodeID(3))
        search.receive(Array(repeating: .damaged, count: 477))
        #expect(search.request == nil && search.missing.count == 477 && search.lost.isEmpty)
    }

    @Test func messagesSurviveEncodingAndAreBounded() throws {
        let bodies: [ValueMessage.Body] = [
            .request(id: 1, Array(handles[..<3])),
            .answer(id: 1, [.intact("x"), .damaged, .absent]),
            .bypass(LogIndex(3)...LogIndex(9)),
        ]
        for message in bodies.map({ ValueMessage(group: GroupID(5), $0) }) {
            #expect(try ValueMessage(decoding: message.encoded) == message)
        }
        let tooMany = ValueMessage(group: GroupID(5), .request(id: 1, handles)).encoded
        #expect(throws: DecodeError.self) { try ValueMessage(decoding: tooMany) }
    }
}
