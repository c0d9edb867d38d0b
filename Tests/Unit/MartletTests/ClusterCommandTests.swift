import ArgumentParser
import MartletModel
import Testing

@testable import Martlet
@testable import MartletCLISupport
@testable import MartletClusterCommands
@testable import MartletServiceCommands
@testable import MartletStorageCommands

struct ClusterCommandTests {
    private func words(_ line: String) -> [String] { line.split(separator: " ").map(String.init) }

    @Test(arguments: [
        "cluster rebalance --pause --resume", "cluster rebalance --dry-run --wait 1",
        "cluster drain n1 --no-wait --wait 1", "cluster drain n1 --wait=-1", "keyspace set a",
        "keyspace create a --replicas 4", "keyspace create a --replicas 0",
        "keyspace create a --regions eu,,us", "keyspace create a --leader-region eu,us",
        "keyspace set a --regions eu --unset regions", "keyspace set a --unset rack",
        "topic create t --regions eu placement.regions=us", "topic set t -r 3 replication.factor=1",
    ])
    func invalidOptionsAreRejected(_ line: String) {
        let error = #expect(throws: (any Error).self) { try Martlet.parseAsRoot(words(line)) }
        #expect(error.map(Martlet.exitCode(for:)) == .usage)
    }

    @Test func regionOptionsBecomeTopicSettings() throws {
        let create = try Topics.Create.parse(["t", "--regions", "eu, us", "--leader-region", "us"])
        #expect(
            create.settings.all.map(\.name) == ["placement.regions", "placement.leader.region"]
        )
        #expect(create.settings.all.map(\.value) == ["eu,us", "us"])
    }

    /// Older servers have no call that takes a policy.
    @Test func aKeyspaceWithoutOptionsHasNoPolicy() throws {
        #expect(try Keyspaces.Create.parse(["a"]).placement.policy == nil)
    }

    @Test func aMoveShowsNamesSizeAndProgress() {
        let names = MemberNames([Member(id: 1, name: "n1"), Member(id: 0xab)])
        var move = MoveSummary(
            name: "t/0",
            source: [1],
            target: [0xab],
            bytes: 3 << 19,
            percentCopied: 40
        )
        #expect(MoveRow(move, names).activeCells == ["t/0", "n1", "ab", "1.5 MiB", "40%", "-"])
        (move.bytes, move.percentCopied, move.stalledBy) = (-1, -1, [1])
        #expect(MoveRow(move, names).activeCells == ["t/0", "n1", "ab", "-", "-", "n1"])
    }
}
