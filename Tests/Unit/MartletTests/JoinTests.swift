import Configuration
import Controller
import KeyspaceModel
import Model
import Testing

@testable import Martlet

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

    /// It would never be known to the others, and wait for that without a word.
    @Test func whoIsOlderThanTheClusterIsOutdated() throws {
        let registration = NodeRegistration(try joining()) {}
        let others = [NodeID(1), NodeID(2)]
        func image(_ level: FeatureLevel) -> MetadataImage {
            MetadataImage(
                nodes: others.map {
                    NodeRecord(
                        id: $0,
                        name: "",
                        peerAddress: "",
                        clientURLs: [],
                        level: level
                    )
                },
                members: others.map { MemberRecord(id: $0, peerURLs: []) }
            )
        }
        #expect(!registration.isOutdated(in: image(.newest)))
        #expect(registration.isOutdated(in: image(FeatureLevel(FeatureLevel.newest.number + 1))))
    }

    @Test func aNodeIsTheMemberAtItsPeerAddress() throws {
        var configuration = try joining()
        let admission = try configuration.admission(from: list)
        #expect(admission.node == NodeID(4))
        #expect(admission.cluster == ClusterID(7))
        configuration.admission = admission
        #expect(configuration.id == NodeID(4))
        #expect(configuration.cluster == ClusterID(7))
        #expect(configuration.firstPeers.map(\.node) == [NodeID(1)])
        #expect(Admission.peers(from: admission.peersText) == admission.peers)
    }

    @Test func whoWasNotAddedIsToldHow() throws {
        let configuration = try joining(at: "10.0.0.9:2380")
        let complaint = #expect(throws: CLIError.self) {
            try configuration.admission(from: list)
        }
        #expect(complaint?.fix.hasPrefix("martlet cluster add 10.0.0.9:2380") == true)
    }

    @Test func aMemberThatHasStartedDoesNotStartWithAnEmptyDirectory() throws {
        let configuration = try joining(at: "10.0.0.1:2380")
        let complaint = #expect(throws: CLIError.self) {
            try configuration.admission(from: list)
        }
        #expect(complaint?.failure == "member 1 has started before, as 'n1'")
    }

    @Test func garbageAmongTheKnownPeersIsLeftOut() {
        #expect(Admission.peers(from: "x@a:1,1@,2@b:2,@c:3").map(\.node) == [NodeID(2)])
    }
}
