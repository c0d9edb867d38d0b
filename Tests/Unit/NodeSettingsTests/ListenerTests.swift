import MartletNodeSettings
import Testing

@Suite struct ListenerTests {
    private let tls = "--dev --cert-file c --key-file k"

    @Test func aDevelopmentNodeOpensTheDefaultPorts() throws {
        let node = try node("--dev")
        #expect(
            node.listenerSummaries == [
                "etcd/default 127.0.0.1:2379", "kafka/default 127.0.0.1:9092",
                "http/default 127.0.0.1:8080", "resp/default 127.0.0.1:6379",
            ]
        )
        #expect((node.name, node.dataDirectory, node.peer) == ("n1", "martlet-data", nil))
    }

    @Test(arguments: [
        ("--dev", [true]), ("--dev --resp :6379", [false]), ("--dev --resp=", []),
        ("--dev --listener protocol=resp,address=:1", [false]), ("--dev --etcd :1", []),
        ("--dev --listener protocol=etcd,address=:1", []),
        ("--name n1 --data-dir d --cluster n1=:9", []),
    ])
    func onlyTheDefaultRedisPortIsOptional(flags: String, optional: [Bool]) throws {
        #expect(try node(flags).listeners(of: .resp).map(\.isOptional) == optional)
    }

    @Test func repeatedAddressesArePairedWithAdvertisedOnes() throws {
        let node = try node(
            "--dev --kafka 0.0.0.0:1 --kafka :2 --kafka-advertised a:1,b:2 --etcd :3,:4 --http :5"
        )
        #expect(
            node.listenerSummaries == [
                "etcd/default 127.0.0.1:3", "etcd/default-2 127.0.0.1:4",
                "kafka/default 0.0.0.0:1 as a:1", "kafka/default-2 127.0.0.1:2 as b:2",
                "http/default 127.0.0.1:5",
            ]
        )
        #expect(node.clientURLs == ["http://127.0.0.1:3", "http://127.0.0.1:4"])
    }

    @Test func theAdvertisedEtcdAddressHasTheListenersScheme() throws {
        let node = try node("\(tls) --etcd-advertised [2001:db8::1]:2379")
        #expect(node.clientURLs == ["https://[2001:db8::1]:2379"])
    }

    @Test(arguments: [
        ("--client-ca-file a", "tls:c ca:a", "tls:c ca:a"),
        ("--client-ca-file a --kafka-auth password", "tls:c ca:a", "tls:c password"),
        ("--kafka-auth none", "tls:c", "tls:c"),
    ])
    func theNodesSecurityAppliesToEachProtocol(flags: String, etcd: String, kafka: String) throws {
        #expect(
            try node("\(tls) \(flags)").listenerSummaries == [
                "etcd/default 127.0.0.1:2379 \(etcd)", "kafka/default 127.0.0.1:9092 \(kafka)",
                "http/default 127.0.0.1:8080", "resp/default 127.0.0.1:6379 \(etcd)",
            ]
        )
    }

    @Test func listenersOverrideTheNodesSecurityAndReplaceDefaultPorts() throws {
        let file = """
            listeners:
              - {protocol: kafka, name: Internal, address: "h:1", tls: off, auth: none}
              - protocol: kafka
                name: external
                address: 0.0.0.0:2
                advertise: example.org:2
                auth: password
                cert-file: public
                key-file: public.key
              - {protocol: etcd, address: "h:3"}
              - {protocol: etcd, address: "h:4", client-ca-file: other}
              - {protocol: http, address: "h:5"}
              - {protocol: http, address: "h:6", tls: on}
            """
        let node = try node("\(tls) --client-ca-file a --config f", file: file)
        #expect(
            node.listenerSummaries == [
                "kafka/internal h:1",
                "kafka/external 0.0.0.0:2 as example.org:2 tls:public password",
                "etcd/default h:3 tls:c ca:a", "etcd/default-2 h:4 tls:c ca:other",
                "http/default h:5", "http/default-2 h:6 tls:c ca:a",
            ]
        )
        #expect(node.clientURLs == ["https://h:3", "https://h:4"])
    }

    @Test func aVariableSeparatesListenersWithSemicolons() throws {
        let variable = "protocol=kafka,address=h:1; protocol=kafka,name=b,address=h:2"
        let node = try node("--dev", environment: ["MARTLET_LISTENER": variable])
        #expect(node.listeners(of: .kafka).map(\.name) == ["default", "b"])
    }

    @Test(arguments: [
        ("--kafka 127.0.0.1:2379", "--etcd and --kafka are both 127.0.0.1:2379"),
        ("--kafka 0.0.0.0:9092", "requires --kafka-advertised"),
        ("--kafka [::]:9092", "requires --kafka-advertised"),
        ("--kafka :1,:2 --kafka-advertised a:1", "paired"),
        ("--kafka-advertised n1.example.com", "--kafka-advertised n1.example.com:9092"),
        ("--kafka-advertised PLAINTEXT://10.0.0.1:19092", "--kafka-advertised 10.0.0.1:19092"),
        ("--kafka-advertised 0.0.0.0:9092", "invalid advertised address"),
        ("--kafka-advertised 2001:db8::1", "invalid advertised address"),
        ("--etcd http://a:1", "such as a:1"), ("--etcd a:0", "not an address"),
        ("--etcd=", "not an address"), ("--cert-file c", "requires key-file"),
        ("--client-ca-file a", "requires --cert-file"), ("--kafka-auth sasl", "none, password"),
        ("--kafka-auth certificate", "requires --client-ca-file"),
        ("--listener protocol=kafka", "needs a protocol and an address"),
        ("--listener protocol=kafka,adress=h:1", "did you mean 'address='?"),
        ("--listener protocol=kafka,address=0.0.0.0:1", "add advertise="),
        ("--listener protocol=kafka,address=h:1,tls=on", "TLS needs a certificate"),
        ("--listener protocol=etcd,address=h:1,auth=password", "only to Kafka"),
        ("--listener protocol=etcd,address=h:1,name=a/b", "1 to 63 letters"),
        (
            "--listener protocol=kafka,name=a,address=h:1 --listener protocol=kafka,name=a,address=h:2",
            "two kafka listeners are named 'a'"
        ),
    ])
    func invalidListenersAreExplained(flags: String, fragment: String) {
        expectError(fragment, "--dev \(flags)")
    }

    @Test func turningTLSOffDoesNotSilentlyDropCertificateAuthentication() {
        expectError(
            "set auth explicitly",
            "\(tls) --client-ca-file a --listener protocol=etcd,address=h:1,tls=off"
        )
    }

    @Test func cipherSuitesAndVersionsUseEtcdsNames() throws {
        let tls = "--cert-file c --key-file k"
        let suites = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_AES_128_GCM_SHA256"
        #expect(
            try node("--dev \(tls) --cipher-suites \(suites)").tlsRestrictions.cipherSuites == [
                0xc02f
            ]
        )
        #expect(
            try node("--dev \(tls) --cipher-suites TLS_AES_128_GCM_SHA256").tlsRestrictions.minimum
                == .tls13
        )
        expectError("invalid cipher suite", "--dev --cipher-suites AES128-SHA")
        expectError("invalid cipher suite", "--dev --cipher-suites TLS_RSA_WITH_RC4_128_SHA")
        expectError("higher than", "--dev --tls-min-version TLS1.3 --tls-max-version TLS1.2")
    }
}
