import ArgumentParser
import MartletCLISupport
import MartletClientCore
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
            "The Kafka endpoints, for a workload with topics. (default: 127.0.0.1:9092)",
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
        let (keys, kafka) = try connections(for: workload)
        let run = try makeRun(workload, keys, kafka)
        let trap = SignalTrap { isFirst in if isFirst { run.stop.set() } else { Output.endAtOnce() }
        }
        defer { withExtendedLifetime(trap) {} }
        let meter = try NodeMeter(etcd: keys, urls: urls)
        let observer = BenchObserver(meter: meter)
        let report: WorkloadReport
        do {
            report = try await Progress.during("starting") { try await run.run(observer) }
            await meter.close()
        } catch {
            await meter.close()
            if let error = error as? ClientError, let keys { throw await keys.explain(error) }
            guard let error = error as? KafkaClientError, let kafka else { throw error }
            throw await KafkaOptions.explain(error, kafka)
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
        if report.errors > 0 || observer.hasLeftovers { throw ExitCode.failure }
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
    private func connections(for workload: Workload) throws(CLIError) -> (EtcdTarget?, Connection?)
    {
        let (namesEtcd, namesKafka) = (!etcd.endpoints.isEmpty, !kafkaEndpoints.isEmpty)
        func missing(_ option: String, _ what: String, port: Int) -> CLIError {
            CLIError(
                failure: "\(option) is missing",
                cause: "the workload uses \(what), and only the other port's endpoints are given",
                fix: "add \(option) HOST:\(port), or use a context that has both"
            )
        }
        if workload.usesKeys, namesKafka, !namesEtcd {
            throw missing("--endpoints", "keys", port: 2379)
        }
        guard !workload.topics.isEmpty else { return (try etcd.target(.keyspace), nil) }
        guard namesKafka || !namesEtcd else {
            throw missing("--kafka-endpoints", "topics", port: 9092)
        }
        var settings = try etcd.shared.settings(for: .kafka, endpoints: kafkaEndpoints)
        // Without keys, the etcd port serves only for metrics, and a context need not name it.
        let hasEtcd =
            namesEtcd
            || (!namesKafka && (try? etcd.shared.settings(for: .etcd, endpoints: [])) != nil)
        guard workload.usesKeys || hasEtcd else { return (nil, try Connection(settings)) }
        let keys = try etcd.target(.keyspace)
        if let user = keys.connection.access.user, user.name == settings.user {
            // A prompt or a pipe gives the password only once.
            if settings.password == keys.connection.settings.password {
                settings.password = .text(user.password)
            }
        }
        if settings.note == keys.connection.settings.note { settings.note = nil }
        return (keys, try Connection(settings))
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
