import MartletNodeSettings
import Testing

@Suite struct EtcdSettingsTests {
    private let kubeadm = """
        --advertise-client-urls=https://10.0.0.1:2379 --cert-file=server.crt --client-cert-auth=true
        --data-dir=/var/lib/etcd --experimental-initial-corrupt-check=true
        --experimental-watch-progress-notify-interval=5s --feature-gates=InitialCorruptCheck=true
        --initial-advertise-peer-urls=https://10.0.0.1:2380 --initial-cluster=cp=https://10.0.0.1:2380
        --key-file=server.key --listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1:2379
        --listen-metrics-urls=http://127.0.0.1:2381 --listen-peer-urls=https://10.0.0.1:2380 --name=cp
        --peer-cert-file=peer.crt --peer-client-cert-auth=true --peer-key-file=peer.key
        --peer-trusted-ca-file=ca.crt --snapshot-count=10000 --trusted-ca-file=ca.crt
        """

    @Test func kubeadmsCommandLineOpensOnlyItsOwnPorts() throws {
        let node = try node(kubeadm)
        #expect(
            node.listenerSummaries == [
                "etcd/default 127.0.0.1:2379 tls:server.crt ca:ca.crt",
                "etcd/default-2 10.0.0.1:2379 tls:server.crt ca:ca.crt",
                "http/default 127.0.0.1:2381",
            ]
        )
        #expect(node.clientURLs == ["https://10.0.0.1:2379"])
        #expect(node.peer == Address("10.0.0.1:2380"))
        #expect(node.peerTLS?.authority == "ca.crt")
        #expect(node.progressNanoseconds == 5_000_000_000)
        #expect(node.etcdBootstrap?.joinsExisting == false)
        #expect(
            node.warnings.map(\.setting) == [
                "--experimental-initial-corrupt-check", "--feature-gates", "--snapshot-count",
            ]
        )
    }

    @Test func etcdsDefaultsServeOnlyTheClientPort() throws {
        let node = try node("", environment: ["ETCD_LOG_LEVEL": "panic"])
        #expect(node.listenerSummaries == ["etcd/default 127.0.0.1:2379"])
        #expect((node.name, node.dataDirectory, node.peer) == ("default", "default.etcd", nil))
    }

    @Test func etcdsFileHasSectionsNullsAndNanoseconds() throws {
        let file = """
            name: a
            data-dir:
            wal-dir: ''
            proxy: 'off'
            force-new-cluster: false
            listen-client-urls: https://localhost:1
            listen-peer-urls: https://localhost:2,https://10.0.0.1:2
            watch-progress-notify-interval: 5000000000
            client-transport-security: {cert-file: c, key-file: k, auto-tls: false}
            peer-transport-security: {cert-file: pc, key-file: pk, trusted-ca-file: pa}
            """
        let node = try node("", environment: ["ETCD_CONFIG_FILE": "f"], file: file)
        #expect(node.listenerSummaries == ["etcd/default 127.0.0.1:1 tls:c"])
        #expect(node.clientURLs == ["https://127.0.0.1:1"])
        #expect(node.listeners.map(\.host) == ["localhost"])
        #expect((node.dataDirectory, node.peerTLS?.key) == ("a.etcd", "pk"))
        #expect(node.peer == Address("10.0.0.1:2"))
        #expect(node.progressNanoseconds == 5_000_000_000)
        #expect(node.warnings.map(\.setting) == ["listen-peer-urls (f:7)"])
    }

    @Test(arguments: [
        ("--trusted-ca-file a", false), ("--trusted-ca-file a --client-cert-auth", true),
        ("--client-ca-file a", true),
    ])
    func certificatesIdentifyUsersOnlyWithClientCertAuth(flags: String, identifies: Bool) throws {
        let node = try node("--listen-client-urls https://h:1 --cert-file c --key-file k \(flags)")
        #expect(node.listeners.map(\.identifiesUserByCertificate) == [identifies])
    }

    @Test func aPlainURLBesideACertificateStaysPlainWithAWarning() throws {
        let node = try node("--listen-client-urls http://h:1,https://:2 --cert-file c --key-file k")
        #expect(node.listenerSummaries == ["etcd/default h:1", "etcd/default-2 0.0.0.0:2 tls:c"])
        #expect(node.warnings.count == 1)
    }

    @Test func theTokenSeparatesClusters() throws {
        let clusters = try ["etcd-cluster", "a", "b"].map {
            try node("--initial-cluster-token \($0)").cluster
        }
        #expect(Set(clusters).count == 3)
        #expect(try node("--initial-cluster-state new").cluster == clusters[0])
    }

    @Test(arguments: [
        "--auth-token jwt,pub-key=k", "--host-whitelist a", "--cors a", "--bcrypt-cost 12",
        "--discovery-token a", "--discovery-password a", "--proxy on",
    ])
    func unsupportedSecurityAndMembershipSettingsAreErrors(flags: String) {
        expectError("unsupported etcd setting \(flags.prefix { $0 != " " && $0 != "=" })", flags)
    }

    @Test func unsupportedSettingsAreErrorsFromEverySource() {
        expectError("ETCD_CORS", "", environment: ["ETCD_CORS": "a"])
        let file = "socket-options: {reuse-port: true}\ndiscovery-config: {token: a}"
        expectError(
            "unsupported etcd setting discovery-config (f:2)",
            "--config-file f",
            file: file
        )
    }

    @Test(arguments: [0, 100, 4_294_967_295]) func theStreamLimitIsHonoured(count: Int) throws {
        let node = try node("--config-file f", file: "max-concurrent-streams: \(count)")
        #expect(node.concurrentStreamsMax == count)
    }

    @Test func clientsAndPeersHaveTheirOwnAllowedNames() throws {
        let file = """
            auth-token-ttl: 60
            client-transport-security: {auto-tls: true, trusted-ca-file: a, allowed-cn: [c, d]}
            peer-transport-security: {auto-tls: true, trusted-ca-file: a, allowed-cn: p}
            """
        let node = try node("--config-file f", file: file)
        #expect(node.clientCertificateRules.commonNames == ["c", "d"])
        #expect(node.peerTLS?.rules.commonNames == ["p"])
        #expect(node.tokens.lifetimeNanoseconds == 60_000_000_000)
    }

    @Test(arguments: [
        ("--listen-client-urls https://h:1", "requires --cert-file"),
        ("--listen-client-urls h:1", "--listen-client-urls http://h:1"),
        ("--listen-client-urls unix://s:0", "Unix sockets"),
        ("--listen-peer-urls https://h:1", "requires peer certificates"),
        ("--client-cert-auth", "requires --trusted-ca-file"),
        ("--peer-client-cert-auth", "missing --peer-cert-file"),
        ("--auto-tls --client-crl-file f", "requires --trusted-ca-file"),
        ("--peer-auto-tls --peer-cert-allowed-cn a", "requires --peer-trusted-ca-file"),
        ("--peer-auto-tls --peer-client-cert-auth", "missing --peer-ca-file"),
        ("--peer-auto-tls --peer-client-cert-file c", "--peer-client-key-file"),
        ("--peer-auto-tls --listen-peer-urls http://h:1", "contradicts --peer-auto-tls"),
        ("--peer-ca-file a --peer-cert-allowed-cn a --peer-cert-allowed-hostname b", "contradicts"),
        ("--auth-token jwt,tll=1m", "invalid token type"),
        ("--discovery-srv a", "requires --initial-advertise-peer-urls"),
        ("--discovery-srv a --initial-cluster default=http://h:1", "contradicts --initial-cluster"),
        ("--initial-cluster-state old", "one of new, existing"),
        ("--name b --initial-cluster a=http://h:1", "node 'b' is not in --initial-cluster"),
        (
            "--listen-peer-urls http://h:1 --peer-cert-file c --peer-key-file k --peer-trusted-ca-file a",
            "contradicts --peer-cert-file"
        ),
    ])
    func inconsistentSettingsAreExplained(flags: String, fragment: String) {
        expectError(fragment, flags)
    }
}
