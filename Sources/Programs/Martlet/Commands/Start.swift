import ArgumentParser

#if canImport(Glibc)
import Glibc
#endif

struct Start: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Start a node.",
        discussion: """
            One node alone:      martlet start --dev
            A node of a cluster: martlet start --name n1 --data-dir DIR --etcd HOST:PORT \
            --kafka HOST:PORT --peer HOST:PORT --cluster n1=HOST:PORT,n2=HOST:PORT,n3=HOST:PORT
            To join a cluster:   martlet cluster add HOST:PORT, then \
            martlet start --name n4 --data-dir DIR --etcd HOST:PORT --kafka HOST:PORT \
            --peer HOST:PORT --join HOST:PORT
            From a file:         martlet start --config FILE   (lines of 'key = value', keys as the flags)
            """
    )

    @Flag(help: "One node on loopback, with nothing to configure.")
    var dev = false

    @Option(help: "A file of settings; flags go before it.")
    var config: String?

    @Option(help: "This node's name, one of --cluster.")
    var name: String?

    @Option(help: "Where this node keeps its data.")
    var dataDir: String?

    @Option(help: "Where etcd's clients connect, HOST:PORT.")
    var etcd: String?

    @Option(help: "Where Kafka's clients connect, HOST:PORT.")
    var kafka: String?

    @Option(help: "Where health checks and metrics are asked for, HOST:PORT.")
    var http: String?

    @Option(help: "What etcd's clients are told instead of --etcd, as behind NAT, HOST:PORT.")
    var etcdAdvertised: String?

    @Option(help: "What Kafka's clients are told instead of --kafka, as behind NAT, HOST:PORT.")
    var kafkaAdvertised: String?

    @Option(help: "Where the other nodes connect, HOST:PORT.")
    var peer: String?

    @Option(help: "Where this node stands, such as a zone; consumers there read from it.")
    var rack: String?

    @Option(help: "All nodes, NAME=HOST:PORT,…")
    var cluster: String?

    @Option(help: "A running cluster's nodes, as clients reach them, HOST:PORT,…; to join it.")
    var join: String?

    @Option(help: "A PEM certificate chain; clients then connect by TLS.")
    var certFile: String?

    @Option(help: "The certificate's private key, PEM.")
    var keyFile: String?

    @Option(help: "PEM authorities that clients' certificates must be signed by.")
    var clientCaFile: String?

    @Option(help: "This node's PEM certificate chain for the other nodes; all then use TLS.")
    var peerCertFile: String?

    @Option(help: "Its private key, PEM.")
    var peerKeyFile: String?

    @Option(help: "PEM authorities that the other nodes' certificates must be signed by.")
    var peerCaFile: String?

    @OptionGroup var log: LogOptions

    @Option(help: "The keyspace's bytes beyond which writes are refused; 0: 2 GiB, -1: no limit.")
    var quotaBackendBytes: String?

    @Option(help: "What --auto-compaction-retention counts: periodic (time) or revision.")
    var autoCompactionMode: String?

    @Option(help: "The history that keyspaces keep, as 8h or 1000 revisions; 0: until compacted.")
    var autoCompactionRetention: String?

    @Option(help: "Records that this node keeps in memory; older ones are read from disk.")
    var recordMemoryBytes: String?

    @Option(help: "Free disk space that topics may not use; a fifth of the disk, up to 1 GiB.")
    var diskReserveBytes: String?

    @Option(help: "How often watches that want it are told their progress; 10m by default.")
    var watchProgressNotifyInterval: String?

    @Option(help: "What Kafka's clients must show: none, password or certificate.")
    var kafkaAuth: String?

    @Option(help: "How long a login on Kafka's port holds, as 1h; for as long as the connection.")
    var kafkaSessionLifetime: String?

    func run() async throws {
        let configuration = try Output.usage { () throws(Complaint) in try nodeConfiguration() }
        do {
            try await Server.run([configuration]) { nodes in
                for node in nodes { print(node.banner(dev: dev)) }
            }
        } catch let complaint as Complaint {
            Output.complain(complaint)
            throw complaint.kind == .final ? ExitCode.removed : ExitCode.failure
        }
    }

    private func nodeConfiguration() throws(Complaint) -> NodeConfiguration {
        var options = StartOptions(
            name: name,
            dataDirectory: dataDir,
            etcd: etcd,
            kafka: kafka,
            http: http,
            etcdAdvertised: etcdAdvertised,
            kafkaAdvertised: kafkaAdvertised,
            peer: peer,
            rack: rack,
            cluster: cluster,
            join: join,
            certificate: certFile,
            key: keyFile,
            clientAuthority: clientCaFile,
            peerCertificate: peerCertFile,
            peerKey: peerKeyFile,
            peerAuthority: peerCaFile,
            logLevel: log.logLevel,
            logFormat: log.logFormat,
            quotaBytes: quotaBackendBytes,
            compactionMode: autoCompactionMode,
            compactionRetention: autoCompactionRetention,
            recordMemoryBytes: recordMemoryBytes,
            diskReserveBytes: diskReserveBytes,
            progressInterval: watchProgressNotifyInterval,
            kafkaAuthentication: kafkaAuth,
            kafkaSession: kafkaSessionLifetime
        )
        if let config {
            let text = try TextFile.read(config)
            options = options.over(try ConfigurationFile.parse(text, path: config))
        }
        return dev ? try options.development() : try options.clusterNode()
    }
}
