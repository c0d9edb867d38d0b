import MartletNodeSettings
import MartletModel
import Testing

@Suite struct MembershipTests {
    private let founder = "--name n2 --data-dir d --cluster n1=h:1,n2=h:2,n3=h:3"
    private let joiner = "--name n4 --data-dir d --peer h:4"
    private let peerTLS = "--peer-cert-file c --peer-key-file k --peer-ca-file a"

    @Test func aNodeListensAtItsClusterEntryUnlessPeerIsSet() throws {
        #expect(try node(founder).peer == Address("h:2"))
        #expect(try node("\(founder) --peer 0.0.0.0:2").peer == Address("0.0.0.0:2"))
    }

    @Test func foundersAgreeOnTheReleasedClusterID() throws {
        let other = try node("--name n1 --data-dir e --cluster n3=x:1,n1=y:1 --cluster n2=z:1")
        #expect(try node(founder).cluster == other.cluster)
        #expect(other.cluster == ClusterID(Fingerprint.of("cluster:n1,n2,n3")))
        #expect(try node(founder).id != other.id)
    }

    @Test func joinEndpointsMayBeURLs() throws {
        let plain = try node("\(joiner) --join h:1,http://h:2/")
        #expect(plain.join.map(\.description) == ["h:1", "h:2"])
        #expect(!plain.joinsByTLS && plain.firstPeers.isEmpty)
        let secure = try node("\(joiner) \(peerTLS) --join https://h:1,https://[::1]:2/")
        #expect(secure.join.map(\.description) == ["h:1", "[::1]:2"])
        #expect(secure.joinsByTLS)
        #expect(secure.peerTLS?.authority == "a")
    }

    @Test func invalidMembershipIsExplained() {
        expectError("--data-dir, --cluster are missing", "--name n1")
        expectError("--peer is missing", "--name n4 --data-dir d --join h:1")
        expectError("--join contradicts --cluster", "\(founder) --join h:1")
        expectError("requires peer certificates", "\(joiner) --join https://h:1")
        expectError("mixes TLS and plain text", "\(joiner) \(peerTLS) --join https://h:1,h:2")
        expectError("'h:1/b' is not an address", "\(joiner) \(peerTLS) --join https://h:1/b")
        expectError("missing --peer-key-file and --peer-ca-file", "\(founder) --peer-cert-file c")
        expectError("--etcd and --peer are both", "\(founder) --etcd h:2")
        expectError(
            "contradicts --initial-cluster-state",
            "\(founder) --initial-cluster-state existing"
        )
    }

    @Test(arguments: [
        "--peer", "--cluster", "--name", "--join", "--peer-ca-file", "--initial-cluster",
    ])
    func clusterSettingsContradictDev(flag: String) {
        expectError("\(flag) contradicts --dev", "--dev \(flag) x")
    }

    @Test(arguments: [
        ("n9=a:1", "node 'n1' is not in --cluster"), ("n1=a:1,n1=b:2", "duplicate member 'n1=b:2'"),
        ("n1=a:1,n2=a:1", "duplicate member"), ("n1", "invalid member 'n1'"),
        ("n1=a:port", "invalid member"),
    ])
    func invalidClustersAreExplained(cluster: String, fragment: String) {
        expectError(fragment, "--name n1 --data-dir d --cluster \(cluster)")
    }
}
