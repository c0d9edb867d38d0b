import Testing

@testable import MartletNodeSettings

@Suite struct SecuritySettingsTests {
    /// The settings whose default is no weaker than any value; every other one is a security setting.
    private static let harmless = """
        dev name data-dir marker-file cluster cluster-token join peer peer-advertised peer-addresses rack
        region hold-feature-level force-new-cluster recreate-lost-partitions etcd etcd-advertised kafka
        kafka-advertised http resp dns xds admin-api-hosts admin-api-queries tls-max-version
        encryption-vault-namespace object-store object-store-region object-store-addressing dns-domain
        resolve-domains backup-store backup-interval backup-keep quota-backend-bytes auto-compaction-mode
        auto-compaction-retention max-txn-ops max-request-bytes watch-progress-notify-interval
        heartbeat-interval election-timeout shards memory record-memory-bytes value-cache-bytes cache-memory
        cache-eviction disk-reserve-bytes erase-after usage-interval metrics-max-names metrics-public-names
        log-level log-format slow-request-threshold trace-rate-limit listen-client-urls
        listen-client-http-urls advertise-client-urls listen-metrics-urls listen-peer-urls
        initial-advertise-peer-urls initial-cluster initial-cluster-state initial-cluster-token
        peer-skip-client-san-verification self-signed-cert-validity discovery-srv discovery-srv-name
        max-concurrent-streams join-unencrypted allow-unreliable-sync allow-plaintext cert-host
        """.split(whereSeparator: \.isWhitespace).map(String.init)

    private static let names =
        ((Setting.all + EtcdSettings.translated).map { ($0.name, $0) }
        + EtcdSettings.aliases.map { ($0, $1) })
        .filter { !harmless.contains($0.1.name) }.map(\.0)

    @Test(arguments: names) func anEmptyOneIsAnErrorFromEverySource(name: String) {
        let variable = name.uppercased().replacing("-", with: "_")
        expectError("--\(name) is empty", "--dev --\(name)=")
        for text in ["", " "] {
            expectError("is empty", "--dev", environment: ["MARTLET_\(variable)": text])
            expectError("is empty", "--name a", environment: ["ETCD_\(variable)": text])
        }
        guard !name.hasPrefix("config") else { return }
        for line in [
            "\(name):", "\(name): ''", "\(name): []", "\(name) =", "MARTLET_\(variable)=\"\"",
        ] {
            expectError("(f:1) is empty", "--dev --config f", file: line)
        }
    }

    @Test func anEmptyVariableHidesNoValueAndAFlagReplacesIt() throws {
        let empty = ["MARTLET_ENCRYPTION_KEY_FILE": ""]
        expectError(
            "is empty",
            "--dev --config f",
            environment: empty,
            file: "encryption-key-file: k"
        )
        #expect(
            try node("--dev --encryption-key-file k", environment: empty).wrappingKey == .file("k")
        )
    }

    @Test func etcdsSampleFilePassesOnlyWhereItsURLsArePlain() throws {
        let file = """
            client-transport-security: {cert-file: , key-file: , trusted-ca-file: }
            peer-transport-security:
            """
        let flags = "--config-file f --listen-client-urls http://h:1 --listen-peer-urls http://h:2"
        #expect(try node(flags, file: file).listenerSummaries == ["etcd/default h:1"])
        let secure =
            flags.replacing("http://h:1", with: "https://h:1") + " --cert-file c --key-file k"
        expectError("trusted-ca-file (f:1) is empty", secure, file: file)
        expectError(
            "peer-transport-security (f:2) is empty",
            flags.replacing("http://h:2", with: "https://h:2"),
            file: file
        )
        expectError("is empty", flags, environment: ["MARTLET_ENCRYPTION_KEY_FILE": ""], file: file)
    }

    @Test(arguments: [
        "ENCRYPTION_KEYFILE", "ENCRYPTION_KEY", "TLS_CERT_FILE", "LISTENERS", "DATADIR",
    ])
    func anUnknownVariableIsAnError(name: String) {
        for text in ["", "k"] {
            let variable = "MARTLET_\(name)"
            expectError("unknown variable \(variable)", "--dev", environment: [variable: text])
        }
    }

    @Test(arguments: [
        ("--tls-min-version TLS1.3", "--cert-file c --key-file k"),
        ("--tls-max-version TLS1.2", "--cert-file c --key-file k"),
        ("--cipher-suites TLS_AES_128_GCM_SHA256", "--cert-file c --key-file k"),
        ("--cache-memory 64MiB", "--resp h:1"), ("--cache-memory 64MiB", "--resp="),
        ("--cache-eviction lfu", "--listener protocol=resp,address=h:1"),
        ("--dns-domain a.b", "--dns h:1"), ("--resolve-domains a.b", "--xds h:1"),
        ("--xds-certificate-lifetime 2h", "--xds h:1"),
        ("--admin-api off --admin-api-queries 3", "--admin-api anonymous"),
    ])
    func aFlagNeedsWhatItTunes(flags: String, prerequisite: String) throws {
        expectError("would have no effect", "--dev --etcd :9 \(flags)")
        _ = try node("--dev --etcd :9 \(flags) \(prerequisite)")
    }

    @Test func anEmptyFlagTurnsAPortOff() throws {
        let file = "resp: h:1\ndns: h:2\nxds: h:3\ncache-memory: 64MiB\ndns-domain: a.b"
        let listeners = try node("--dev --config f --resp= --dns= --xds=", file: file).listeners
        #expect(listeners == (try node("--dev --resp=").listeners))
    }

    /// The exempt settings only select others, or say how they are read.
    @Test(arguments: [
        "--dev", "--name n1 --data-dir d --cluster n1=h:9",
        "--name n1 --data-dir d --cluster n1=h:9 --resp h:1 --dns h:2 --xds h:3",
    ])
    func everyFlagChangesTheConfigurationOrIsRejected(base: String) {
        func effect(_ flags: String) -> String? {
            guard var node = try? node("\(base) \(flags)") else { return nil }
            (node.settingRows, node.warnings) = ([], [])
            return String(reflecting: node)
        }
        let values = """
            7 3000 77s 777MiB h:7 n1=h:7 off lfu json debug password TLS1.2 TLS1.3
            """.split(separator: " ")
        let unchanged = effect("")
        let exempt = ["dev", "config", "auto-compaction-mode"]
        for setting in Setting.all where !exempt.contains(setting.name) {
            let effects = (setting.arity == .boolean ? ["true"] : values).compactMap {
                effect("\(setting.flag)=\($0)")
            }
            let isDefault = base == "--dev" && setting == .allowUnreliableSync
            #expect(
                isDefault || effects.isEmpty || effects.contains { $0 != unchanged },
                "\(setting.flag)"
            )
        }
    }

    @Test func etcdsGatewayCanBeTurnedOff() throws {
        #expect(try !node("--enable-grpc-gateway=false").servesGateway)
        #expect(try node("--cors *").warnings.map(\.setting) == ["--cors"])
    }
}
