/// Kafka's broker settings that are not cluster settings, each with what to use instead.
public enum UnsupportedBrokerSettings {
    /// Returns nil for a name that Kafka does not have either; `name` must not be a cluster setting.
    public static func alternative(to name: String) -> String? {
        table.first { row in
            row.names.contains { $0.hasSuffix("*") ? name.starts(with: $0.dropLast()) : name == $0 }
        }?.alternative
    }

    /// The first row that matches applies.
    public static let table: [(names: [String], alternative: String)] = [
        (
            ["listeners", "advertised.listeners", "listener.*", "early.start.listeners"],
            "start the node with --kafka, --kafka-advertised or --listener"
        ),
        (
            ["broker.rack", "replica.selector.class"],
            "start the node with --rack; consumers with client.rack read from their own rack"
        ),
        (["broker.id*", "node.id", "reserved.broker.max.id"], "the cluster assigns broker IDs"),
        (
            ["log.dir*", "metadata.log.dir", "alter.log.dirs.*"],
            "a node has one data directory, --data-dir"
        ),
        (["super.users"], "make these users admins of the tenant"),
        (
            ["authorizer.class.name", "allow.everyone.if.no.acl.found"],
            "a secured cluster denies what no ACL allows; add ACLs for User:* to allow everyone"
        ),
        (["principal.builder.class"], "use ssl.principal.mapping.rules"),
        (
            [
                "create.topic.policy.class.name", "alter.config.policy.class.name",
                "client.quota.callback.class",
            ], "there are no plugins; use ACLs and quotas"
        ),
        (
            ["sasl.kerberos.*", "delegation.token.*"],
            "Kerberos and delegation tokens are not available; use SCRAM, certificates or OIDC"
        ),
        (["sasl.oauthbearer.*"], "start the node with --oidc-issuer and the other --oidc options"),
        (
            [
                "inter.broker.protocol.version", "log.message.format.version",
                "log.message.downconversion.enable",
            ], "upgrades need no setting, and only message format v2 is served"
        ),
        (
            [
                "inter.broker.*", "security.inter.broker.protocol", "sasl.mechanism.*",
                "control.plane.*",
            ], "nodes talk over their peer port; use --peer and --peer-cert-file"
        ),
        (
            ["sasl.*", "password.encoder.*"],
            "use --kafka-auth, and manage passwords with 'martlet user'"
        ),
        (
            ["ssl.*", "security.providers"],
            "use --cert-file, --key-file, --client-ca-file, --cipher-suites and --tls-min-version"
        ),
        (
            ["zookeeper.*", "process.roles", "controller.*", "metadata.*", "initial.broker.*"],
            "the nodes keep the metadata themselves; use --cluster or --join"
        ),
        (
            [
                "broker.heartbeat.*", "broker.session.*", "replica.*", "request.timeout.ms",
                "eligible.leader.*",
            ], "Raft replicates partitions; use --heartbeat-interval and --election-timeout"
        ),
        (["controlled.shutdown.*"], "a node always hands over its leaderships on SIGTERM"),
        (
            ["auto.leader.rebalance.enable", "leader.imbalance.*"],
            "leadership always returns to the preferred replica; choose that with a reassignment"
        ),
        (["log.flush.*"], "use the topic setting durability"),
        (
            ["log.message.timestamp.difference.max.ms"],
            "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"
        ),
        (
            ["log.index.size.*", "log.roll.jitter.hours", "log.segment.delete.*"],
            "Martlet has its own file layout; use log.segment.bytes and log.roll.ms"
        ),
        (
            ["remote.log.*", "remote.fetch.*"],
            "use --object-store and the topic setting remote.storage.enable"
        ),
        (
            [
                "offsets.topic.*", "offsets.commit.*", "offsets.load.*", "transaction.state.*",
                "group.coordinator.*", "share.coordinator.*", "group.share.max.groups",
            ],
            "coordinators need no set-up; they have three replicas, or up to seven with control.voters=7, and no internal topics"
        ),
        (["transaction.partition.verification.enable"], "transactional writes are always verified"),
        (
            ["group.consumer.assignors"],
            "consumers choose uniform or range with group.remote.assignor"
        ),
        (["group.streams.*"], "run Kafka Streams with group.protocol=classic"),
        (
            ["max.connection.creation.rate", "quota.window.*", "replication.quota.*"],
            "use max.connections.per.ip and quotas, whose window is one second"
        ),
        (
            [
                "metric.*", "metrics.*", "kafka.metrics.*", "auto.include.jmx.reporter",
                "telemetry.*",
            ], "scrape /metrics with Prometheus"
        ),
        (
            ["socket.send.*", "socket.receive.*", "socket.listen.*", "socket.connection.*"],
            "tune the kernel's TCP settings"
        ),
        (
            [
                "num.io.*", "num.network.*", "num.recovery.*", "num.replica.*",
                "background.threads", "queued.max.*", "log.cleaner.threads", "log.cleaner.io.*",
                "log.cleaner.dedupe.*", "fetch.purgatory.*", "producer.purgatory.*",
                "delete.records.*", "group.consumer.assignor.*",
            ], "threads and buffers follow from --shards and --memory"
        ),
    ]
}
