import MartletController
import MartletModel
import MartletNodeSettings

@testable import MartletSystemEnvironment

/// What a person wrote, or a node wrote for itself.
extension FuzzTarget {
    static let configurationTargets: [FuzzTarget] = [
        FuzzTarget(
            "configuration",
            bytesPerByte: 512,
            samples: configurationSamples,
            configuration
        ),
        FuzzTarget("peer-addresses", bytesPerByte: 64, samples: { addresses }, peerAddresses),
        FuzzTarget(
            "kafka-auth-modes",
            bytesPerByte: 128,
            samples: { ["a=password,b=none"] },
            authModes
        ),
        FuzzTarget("node-identity", bytesPerByte: 64, samples: identitySamples, nodeIdentity),
    ]

    private static func configurationSamples() -> [ByteSlice] {
        [
            """
            # a node of three
            name = n1
            data-dir = "/var/lib/martlet"
            etcd = 0.0.0.0:2379
            peer = [::1]:2380
            cluster = n1=127.0.0.1:2380,n2=127.0.0.2:2380,n3=127.0.0.3:2380
            quota-backend-bytes = 8GiB
            watch-progress-notify-interval = 10m
            log-level = warn
            log-format = json
            """,
            "peer-cert-file = a\npeer-key-file = b\npeer-ca-file = c\nclient-ca-file = d",
            """
            name: n1
            listen-client-urls: https://localhost:2379
            client-transport-security: {cert-file: a, key-file: b}
            listeners:
              - {protocol: kafka, address: "[::1]:9092", tls: off}
            """,
        ]
    }

    private static func configuration(_ input: ByteSlice, _ run: FuzzRun) {
        // The limit on a file's size is the file system's; long lines find nothing new.
        guard input.count <= 4_096 else { return }
        // libyaml allocates about 70 KiB of buffers, however short the text is.
        // What aliases add has a fixed limit too.
        let allowance = input.array.contains(UInt8(ascii: "*")) ? 256 << 10 : 256
        let measure = ByteSlice(input.array + [UInt8](repeating: 0, count: allowance))
        for flags in [["--config", "f"], ["--config", "f", "--dev"]] {
            do throws(CLIError) {
                let node = try run.decoding(of: measure) { () throws(CLIError) in
                    try Settings(flags: flags) { _ in input.text }.nodeConfiguration()
                }
                run.expect(!node.listeners(of: .etcd).isEmpty, "a node without an etcd listener")
                for address in node.listeners.map(\.address) {
                    run.expect(Address("\(address)") == address, "\(address) came back changed")
                }
            } catch {
                run.expect(!error.fix.isEmpty, "an error that does not say what to do")
            }
        }
    }

    private static let addresses: [ByteSlice] = [
        "a1@127.0.0.1:2380,b2@[::1]:2380", "http://127.0.0.1:2380", "https://[::1]:1",
    ]

    /// How `node.json` and other nodes write where nodes are.
    private static func peerAddresses(_ input: ByteSlice, _ run: FuzzRun) {
        let peers = run.decoding { JoinResponse.peers(from: input.text) }
        let admission = JoinResponse(cluster: ClusterID(1), node: NodeID(1), peers: peers)
        run.expect(
            JoinResponse.peers(from: admission.peersText) == peers,
            "\(admission.peersText) came back changed"
        )
        guard let url = PeerURL(input.text) else { return }
        run.expect((1...65_535).contains(url.port) && !url.host.isEmpty, "\(url)")
    }

    private static func authModes(_ input: ByteSlice, _ run: FuzzRun) {
        guard let modes = run.decoding({ KafkaAuthModes(input.text) }) else { return }
        run.expect(modes.text.utf8.count < 1_024, "\(modes.text) does not fit in node.json")
    }

    private static func identitySamples() -> [ByteSlice] {
        var identity = NodeIdentity(
            cluster: ClusterID(0xabc),
            node: NodeID(7),
            name: "n\"1\\",
            boots: 3
        )
        let plain = ByteSlice(identity.text)
        identity.origin = "a snapshot"
        identity.refusal = "the disk was wiped"
        return [plain, ByteSlice(identity.text)]
    }

    private static func nodeIdentity(_ input: ByteSlice, _ run: FuzzRun) {
        guard let identity = run.decoding({ NodeIdentity(input.text) }) else { return }
        let again = NodeIdentity(identity.text)
        run.expect(
            again?.text == identity.text,
            "\(identity.text) came back as \(again?.text ?? "nothing")"
        )
    }
}
