internal import MartletClient
public import MartletClientCore
internal import MartletMirroring
internal import MartletModel

/// Keeps a demo cluster supplied with the data of an imaginary web shop, in every service.
///
/// It writes about 30 records and 3 keys per second. Topics are bounded by their retention, and keys
/// are a fixed set; the nodes must compact key history themselves.
public struct SampleLoad: Sendable {
    /// Consecutive failures of one activity, a second apart, before `warn` is called.
    private static let failuresBeforeWarning = 30

    private let etcd: [Endpoint]
    private let kafka: [Endpoint]
    private let http: [Endpoint]
    private let access: ClientAccess
    private let warn: @Sendable (String) -> Void

    /// `admin` is the user that ``secure()`` creates and the load logs in as; nil leaves the cluster open.
    public init(
        etcd: [Endpoint],
        kafka: [Endpoint],
        http: [Endpoint],
        admin: ClientAccess.User?,
        warn: @escaping @Sendable (String) -> Void
    ) {
        self.etcd = etcd
        self.kafka = kafka
        self.http = http
        access = ClientAccess(user: admin)
        self.warn = warn
    }

    /// Makes the cluster require authentication, if there is an admin.
    public func secure() async {
        guard let admin = access.user else { return }
        await supervise("authentication") { _ in
            // An earlier attempt may have created it; if not, the next call reports that.
            try? await EtcdClient.withConnection(to: etcd) {
                try await $0.setUser(admin.name, password: ByteSlice(admin.password), isNew: true)
            }
            try await EtcdClient.withConnection(to: etcd, access) {
                _ = try await $0.setAuthenticationRequired(true, admins: [admin.name], login: admin)
            }
        }
    }

    /// Runs until the task is cancelled.
    public func run() async {
        await withDiscardingTaskGroup { tasks in
            for topic in SampleTopic.all {
                tasks.addTask {
                    await stream("topic \(topic.name)") { try await topic.produce(with: $0) }
                }
            }
            for consumer in SampleConsumer.all {
                tasks.addTask {
                    await stream("group \(consumer.group)") { try await consumer.consume(with: $0) }
                }
            }
            for keys in SampleKeys.allCases {
                tasks.addTask {
                    await supervise("\(keys) keys") { attempt in
                        let first = attempt % etcd.count
                        try await keys.write(to: Array(etcd[first...] + etcd[..<first]), access)
                    }
                }
            }
            for service in SampleService.allCases where service != .tenants || access.user != nil {
                tasks.addTask {
                    await supervise("\(service)") { _ in
                        try await withServices { try await service.fill(with: $0) }
                    }
                }
            }
            tasks.addTask {
                await stream("shipments") { client in
                    let topic = try await withServices {
                        try await SampleShipments.prepare(with: $0)
                    }
                    try await topic.produce(with: client)
                }
            }
            tasks.addTask { await stream("the queue") { try await SampleShipments.work(with: $0) } }
            tasks.addTask { await mirror() }
        }
    }

    /// The demo has one cluster, so a keyspace is mirrored within it under another name.
    private func mirror() async {
        let cluster = ClusterAddress(kafka: nil, etcd: ClusterAddress.Port(etcd) { access })
        var settings = MirrorSettings(source: cluster, target: cluster)
        let name = SampleKeys.stockKeyspace
        settings.keyspaces = [KeyspaceRule("\(name)=\(name)-standby")].compactMap(\.self)
        await runMirror(settings, reportingTo: MirrorMonitor { _ in })
    }

    private func stream(_ name: String, _ activity: (KafkaClient) async throws -> Void) async {
        await supervise(name) { _ in
            try await KafkaClient.withConnection(to: kafka, access, activity)
        }
    }

    private func withServices<Value>(
        _ body: (ServicesClient) async throws -> Value
    ) async throws -> Value {
        let configuration = ClientConfiguration(
            endpoints: http.map(\.description),
            credentials: access.user.map { .password(user: $0.name, password: $0.password) }
        )
        return try await ServicesClient.withClient(configuration: configuration, body)
    }

    /// Restarts `activity` whenever it fails, as it does during elections and at startup.
    private func supervise(_ name: String, _ activity: (_ attempt: Int) async throws -> Void) async
    {
        var failures = 0
        for attempt in 0... {
            let start = ContinuousClock.now
            do {
                return try await activity(attempt)
            } catch {
                failures = start.duration(to: .now) > .seconds(60) ? 1 : failures + 1
                if failures == Self.failuresBeforeWarning {
                    warn("the sample load for \(name) keeps failing: \(error)")
                }
            }
            guard (try? await Task.sleep(for: .seconds(1))) != nil else { return }
        }
    }
}
