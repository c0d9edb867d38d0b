import MartletController
import MartletModel
import MartletNodeSettings
import MartletPeerWire
import Testing

@testable import MartletNode
@testable import MartletSystemEnvironment

/// How a node enters a running cluster.
@Suite struct JoinTests {
    private func joining(at peer: String = "10.0.0.4:2380") throws -> NodeConfiguration {
        let flags = ["--name=n4", "--data-dir=d", "--peer=\(peer)", "--join=10.0.0.1:2379"]
        return try Settings(flags: flags).nodeConfiguration()
    }

    private let list = MemberListResponse(
        header: ResponseHeader(clusterID: 7),
        members: [
            Member(id: 1, name: "n1", peerURLs: ["http://10.0.0.1:2380"]),
            Member(id: 4, peerURLs: ["http://10.0.0.4:2380"], isLearner: true),
        ]
    )

    @Test func aNodeIsTheMemberAtItsPeerAddress() throws {
        var configuration = try joining()
        let admission = try ClusterJoin(node: configuration, tls: nil).admission(from: list)
        #expect(admission.node == NodeID(4))
        #expect(admission.cluster == ClusterID(7))
        configuration.admission = admission
        #expect(configuration.id == NodeID(4))
        #expect(configuration.cluster == ClusterID(7))
        #expect(configuration.firstPeers.map(\.node) == [NodeID(1)])
        #expect(JoinResponse.peers(from: admission.peersText) == admission.peers)
    }

    @Test func whoWasNotAddedIsToldHow() throws {
        let configuration = try joining(at: "10.0.0.9:2380")
        let complaint = #expect(throws: CLIError.self) {
            try ClusterJoin(node: configuration, tls: nil).admission(from: list)
        }
        #expect(complaint?.fix.hasPrefix("martlet cluster add 10.0.0.9:2380") == true)
    }

    @Test func aMemberThatHasStartedDoesNotStartWithAnEmptyDirectory() throws {
        let configuration = try joining(at: "10.0.0.1:2380")
        let complaint = #expect(throws: CLIError.self) {
            try ClusterJoin(node: configuration, tls: nil).admission(from: list)
        }
        #expect(complaint?.failure == "member 1 has started before, as 'n1'")
    }

    private func etcdNode(_ flags: String...) throws -> NodeConfiguration {
        try Settings(flags: ["--name=n2", "--listen-client-urls=http://10.0.0.2:2379"] + flags)
            .nodeConfiguration()
    }

    private let pair = "--initial-cluster=n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380"

    private func reply(index: UInt64, ownID: UInt64, cluster: UInt64 = 7) -> ClusterJoin.Reply {
        let roster = MemberRoster(
            appliedIndex: LogIndex(index),
            members: [
                MemberRoster.Member(id: NodeID(1), name: "n1", peerURL: "http://10.0.0.1:2380"),
                MemberRoster.Member(id: NodeID(ownID), name: "", peerURL: "http://10.0.0.2:2380"),
            ]
        )
        let answer = MemberQuery.Answer(cluster: ClusterID(cluster), roster: roster)
        return (Address(host: "10.0.0.1", port: 2380), .success(answer))
    }

    @Test func aPeerPortIsNotSuggestedAsAnEndpoint() throws {
        let join = ClusterJoin(node: try joining(), tls: nil)
        let error = #expect(throws: CLIError.self) {
            try join.admission(from: [reply(index: 1, ownID: 2)])
        }
        #expect(error?.fix.hasSuffix("martlet cluster add 10.0.0.4:2380") == true)
    }

    @Test func theNewestMemberListDecides() throws {
        let join = ClusterJoin(node: try etcdNode(pair), tls: nil)
        let replies = [
            reply(index: 5, ownID: 2), reply(index: 9, ownID: 3), reply(index: 6, ownID: 2),
        ]
        #expect(try join.admission(from: replies).node == NodeID(3))
        let error = #expect(throws: CLIError.self) {
            try join.admission(from: replies + [reply(index: 1, ownID: 2, cluster: 8)])
        }
        #expect(error?.failure.contains("different clusters") == true)
    }

    @Test func theKafkaAuthenticationModeIsNeverGuessed() throws {
        let join = ClusterJoin(node: try joining(), tls: nil)
        let (older, cluster) = (reply(index: 1, ownID: 2), ClusterID(7))
        var answer = try older.result.get()
        answer.inheritedSettings = "default=password"
        let down: ClusterJoin.Reply = (older.peer, .failure(.failed("Connection refused")))
        let replies = [older, down, (older.peer, .success(answer))]
        #expect(try join.kafkaAuthModes(from: replies, of: cluster)?.text == "default=password")
        #expect(try join.kafkaAuthModes(from: [older, down], of: cluster) == nil)
        #expect(throws: CLIError.self) { try join.kafkaAuthModes(from: [down], of: cluster) }
    }

    @Test func aClusterOfTheFirstReleaseMustBeUpgradedBeforeItIsJoined() throws {
        let join = ClusterJoin(node: try etcdNode(pair), tls: nil)
        let replies: [ClusterJoin.Reply] = [(Address(host: "a", port: 1), .failure(.unsupported))]
        let error = #expect(throws: CLIError.self) { try join.admission(from: replies) }
        #expect(error?.fix.contains("upgrade the cluster") == true)
    }

    @Test(arguments: [
        "--initial-cluster=n2=http://10.0.0.2:2380", "--initial-cluster-state=existing",
        "--initial-cluster-token=other",
        "--initial-cluster=n2=http://10.0.0.2:2380,n9=http://10.0.0.9:2380",
    ])
    func initialSettingsApplyOnlyToTheFirstStart(_ flag: String) throws {
        let first = try etcdNode(pair, "--initial-cluster-token=first")
        let recorded = RecordedMembership(
            cluster: first.cluster,
            node: first.id,
            members: first.membersText
        )
        let restarted = try etcdNode(flag).resuming(recorded)
        #expect(restarted.cluster == first.cluster)
        #expect(restarted.members == first.members)
        #expect(restarted.peer == first.peer)
        #expect(restarted.admission == nil)
    }

    @Test func aSingleNodeOpensNoPeerPortThatItsSettingsNoLongerName() throws {
        let first = try etcdNode("--initial-cluster=n2=http://10.0.0.2:2380")
        let recorded = RecordedMembership(
            cluster: first.cluster,
            node: first.id,
            members: first.membersText
        )
        #expect(try etcdNode().resuming(recorded).peer == nil)
    }

    @Test func aDirectoryWithoutRecordedMembersMayBelongToASingleFounder() throws {
        let first = try etcdNode()
        let recorded = RecordedMembership(cluster: first.cluster, node: first.id)
        let restarted = try etcdNode(pair, "--initial-cluster-token=new").resuming(recorded)
        #expect(restarted.cluster == first.cluster)
        #expect(restarted.foundsAlone)
    }

    @Test func garbageAmongTheKnownPeersIsLeftOut() {
        #expect(JoinResponse.peers(from: "x@a:1,1@,2@b:2,@c:3").map(\.node) == [NodeID(2)])
    }
}
