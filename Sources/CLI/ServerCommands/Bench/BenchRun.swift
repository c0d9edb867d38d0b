import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletModel
import MartletNodeSettings
import MartletWorkloads

struct BenchRun: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Run a workload file, and measure what it costs the nodes.",
        discussion: """
            A workload mixes operations on keys and topics. With a rate, requests follow a schedule \
            (open loop), and latency is measured from the scheduled time. The run uses its own key \
            prefix, topics and groups, and deletes them afterwards. Ctrl-C ends it early with a result.

            Examples:
              martlet bench run workload.yaml
              martlet bench run workload.yaml --rate 2000 --duration 1m -o json > result.json
              martlet plan workload.yaml --bench result.json
            """
    )

    @Argument(help: "The workload, in YAML.", completion: .file())
    var file: String

    @OptionGroup var overrides: WorkloadOverrides

    @Option(help: "Run for this long instead, such as 30s or 5m.")
    var duration: String?

    @Option(help: "The start of the run's keys, topics and groups, to match an ACL.")
    var prefix = "bench"

    @Flag(help: "Leave the run's keys, topics and groups in the cluster.")
    var keep = false

    @Option(
        help: ArgumentHelp(
            "Read the nodes' metrics from these HTTP ports instead of the etcd port.",
            valueName: "url,..."
        )
    )
    var metrics: [String] = []

    @OptionGroup var output: OutputOptions

    @Option(
        name: [.long, .customLong("brokers")],
        help: ArgumentHelp(
            "The Kafka endpoints, if they cannot be found from --endpoints.",
            valueName: "host:port,..."
        )
    )
    var kafkaEndpoints: [String] = []

    @OptionGroup(title: "Connection") var etcd: EtcdOptions

    func run() async throws {
        Bench.warnOfDevelopmentBuild()
        let source = try TextFile.read(file)
        let workload = try workload(source)
        let urls = try NodeMeter.urls(in: metrics)
        let (keys, kafka) = try await connections(for: workload)
        let run = try makeRun(workload, keys, kafka)
        let trap = SignalTrap { isFirst in if isFirst { run.stop.set() } else { Output.endAtOnce() }
        }
        defer { withExtendedLifetime(trap) {} }
        let meter = try NodeMeter(etcd: keys, urls: urls)
        let observer = BenchObserver(meter: meter)
        let grants: [Denial.Need] = needs(of: workload, in: keys?.keyspace)
        let report: WorkloadReport
        do {
            report = try await Progress.during("starting") { try await run.run(observer) }
            await meter.close()
        } catch {
            await meter.close()
            if error is CancellationError {
                Output.note("interrupted before the measurement began, so there is no result")
                throw ExitCode.interrupted
            }
            if let error = error as? ClientError, let keys {
                throw await keys.explain(error).needing(grants)
            }
            guard let error = error as? KafkaClientError, let kafka else { throw error }
            throw await KafkaOptions.explain(error, kafka).needing(grants)
        }
        let result = await WorkloadResult(
            file: file,
            source: source,
            workload: workload,
            run: run,
            report: report,
            nodes: meter.nodes
        )
        result.value.show(as: output.format) { result.printTables() }
        if keep { Output.note("kept the data under \(run.keyPrefix) and \(run.topicPrefix)") }
        if let reason = report.operations.values.compactMap(\.denial).min(),
            let connection = keys?.connection ?? kafka
        {
            throw connection.denied("operations were denied", cause: reason).needing(grants)
        }
        if report.errors > 0 || observer.hasLeftovers { throw ExitCode.failure }
    }

    /// The grants cover all of `--prefix`, because each run has another ID.
    private func needs(of workload: Workload, in keyspace: String?) -> [Denial.Need] {
        var all: [Denial.Need] = []
        if workload.usesKeys {
            let changes: [Workload.Operation] = [.put, .delete, .txn]
            let writes = workload.keys.preloads || changes.contains { workload.share(of: $0) > 0 }
            let keys = [(key: ByteSlice("\(prefix)/"), end: ByteSlice.empty)]
            all.append(Denial.Need(writes ? "read,write" : "read", onKeys: keys, in: keyspace))
        }
        guard !workload.topics.isEmpty else { return all }
        let hasGroups: Bool = workload.topics.contains { $0.groups > 0 }
        let start: String = "\(prefix)-"
        let cleanUp: String = keep ? "" : ",delete"
        let onTopics: String = hasGroups ? "create,read,write" : "create,write"
        all.append(Denial.Need(onTopics + cleanUp, on: [("topic", start)], isPrefix: true))
        if hasGroups {
            all.append(Denial.Need("read" + cleanUp, on: [("group", start)], isPrefix: true))
        }
        return all
    }

    private func workload(_ source: String) throws(CLIError) -> Workload {
        var workload = try overrides.workload(source, file: file)
        if let duration {
            // The other bench commands take a number of seconds.
            let text = Double(duration) == nil ? duration : duration + "s"
            workload.seconds = try WorkloadOverrides.seconds(
                text,
                in: WorkloadLimits.seconds,
                "--duration"
            )
        }
        if let bursts = workload.bursts, workload.seconds <= bursts.period - bursts.length {
            Output.warn("the run ends before its first burst; raise the duration")
        }
        return workload
    }

    /// An endpoint flag for one port never combines with the default or a context for the other,
    /// which could be another cluster.
    private func connections(for workload: Workload) async throws -> (EtcdTarget?, Connection?) {
        var options = etcd
        if options.endpoints.isEmpty { options.endpoints = kafkaEndpoints }
        let keys = try options.target(.keyspace)
        if workload.usesKeys { try await keys.connection.locate() }
        guard !workload.topics.isEmpty else { return (keys, nil) }
        let brokers = kafkaEndpoints.isEmpty ? etcd.endpoints : kafkaEndpoints
        var settings = try etcd.shared.settings(for: .kafka, endpoints: brokers)
        if let user = keys.connection.access.user, user.name == settings.user {
            // A prompt or a pipe gives the password only once.
            if settings.password == keys.connection.settings.password {
                settings.password = .text(user.password)
            }
        }
        if settings.note == keys.connection.settings.note { settings.note = nil }
        let kafka = try Connection(settings)
        try await kafka.locate()
        // Without keys, the etcd port serves only for metrics, and Apache Kafka has none.
        if case .found = await keys.connection.search() { return (keys, kafka) }
        return (workload.usesKeys ? keys : nil, kafka)
    }

    private func makeRun(
        _ workload: Workload,
        _ keys: EtcdTarget?,
        _ kafka: Connection?
    ) throws(CLIError) -> WorkloadRun {
        guard WorkloadFile.isName(prefix) else {
            throw CLIError(
                failure: "invalid --prefix '\(prefix)'",
                cause: "expected 1 to 64 ASCII letters, digits, '.', '_' and '-'",
                fix: "--prefix bench"
            )
        }
        var target = WorkloadTarget()
        target.etcd = keys.map {
            WorkloadTarget.Etcd(
                $0.connection.addresses,
                keyspace: $0.keyspace,
                $0.connection.access
            )
        }
        target.kafka = kafka.map { WorkloadTarget.Kafka($0.addresses, $0.access) }
        var run = WorkloadRun(workload, on: target, prefix: prefix)
        run.keepsData = keep
        guard !workload.usesKeys || workload.keys.keyBytes >= run.keyBytesMin else {
            throw CLIError(
                failure:
                    "--prefix '\(prefix)' is too long for keys of \(workload.keys.keyBytes) bytes",
                cause: "a key holds the prefix, the run's ID and its own number",
                fix: "shorten --prefix, or set keys.key-size to at least \(run.keyBytesMin)"
            )
        }
        return run
    }
}
