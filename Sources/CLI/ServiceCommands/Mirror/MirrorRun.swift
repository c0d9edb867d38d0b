import ArgumentParser
import HTTPTypes
import Hummingbird
import MartletCLISupport
import MartletHost
import MartletMirroring
import NIOCore

#if canImport(Glibc)
import Glibc
#endif

struct MirrorRun: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Copy until it is stopped, or everything that it copies is promoted.",
        discussion: "All state is on the target, so it resumes wherever it is started again."
    )

    @Flag(help: "Write with transactions and translate group offsets, as a Kafka target requires.")
    var translateOffsets = false

    @Flag(help: "Continue after records that the source deleted before they were copied.")
    var skipLostRecords = false

    @Flag(help: "Overwrite a copy of keys even if a restore of its source cannot be ruled out.")
    var resyncKeyspaces = false

    @Flag(help: "Copy keyspaces with their revisions and history, as Kubernetes requires.")
    var keepRevisions = false

    @Option(
        help: ArgumentHelp(
            "The region of a Kafka or etcd target, for data that is restricted to regions.",
            valueName: "name"
        )
    )
    var targetRegion: String?

    @Option(
        help: ArgumentHelp(
            "How often topics, settings and group offsets are compared. (default: 5s)",
            valueName: "duration"
        ),
        transform: UnitArgument.fractionalSeconds
    )
    var refreshInterval = 5.0

    @Option(
        help: ArgumentHelp("Serve /metrics here, without TLS or a login.", valueName: "host:port")
    )
    var metricsAddress: String?

    @OptionGroup var accepted: AcceptedOmissions
    @OptionGroup var options: MirrorOptions

    func validate() throws {
        guard !options.topics.isEmpty || !options.keyspaces.isEmpty || options.redis else {
            throw ValidationError(
                "Select what to copy with --topics, --keyspaces or both, or with --redis."
            )
        }
        guard !keepRevisions || !options.keyspaces.isEmpty else {
            throw ValidationError("--keep-revisions needs --keyspaces.")
        }
        guard (0.1...3_600).contains(refreshInterval) else {
            throw ValidationError("--refresh-interval takes a number of seconds from 0.1 to 3600.")
        }
        if let metricsAddress, Address(metricsAddress) == nil {
            throw ValidationError("--metrics-address takes HOST:PORT.")
        }
    }

    func run() async throws {
        guard !options.redis else { return try await followRedis() }
        let (selection, source, target) = try await options.resolve(
            sourceTimeout: 30,
            accepting: accepted.names,
            waits: true
        )
        var settings = selection
        if !options.topics.isEmpty { try source.require(.kafka, for: "for topics") }
        if !options.keyspaces.isEmpty { try source.require(.etcd, for: "for keyspaces") }
        settings.translatesOffsets = translateOffsets
        settings.skipsLostRecords = skipLostRecords
        settings.resyncsKeyspaces = resyncKeyspaces
        settings.keepsRevisions = keepRevisions
        settings.targetRegion = targetRegion
        settings.refreshInterval = .milliseconds(Int(refreshInterval * 1_000))
        // Every write is atomic on the target, so there is nothing to finish.
        let trap = SignalTrap { _ in _exit(0) }
        try await source.checkLogins()
        try await target.checkLogins()
        let monitor = MirrorMonitor { Self.log($0) }
        Self.log(.info("mirroring"))
        try await withThrowingTaskGroup(of: Void.self) { [settings] tasks in
            tasks.addTask { await runMirror(settings, reportingTo: monitor) }
            if let address = metricsAddress.flatMap({ Address($0) }) {
                tasks.addTask { try await Self.serveMetrics(of: monitor, at: address) }
                tasks.addTask { await runComparisons(settings, reportingTo: monitor) }
            }
            try await tasks.next()
            tasks.cancelAll()
        }
        Self.log(.info("everything is promoted"))
        withExtendedLifetime(trap) {}
    }

    private func followRedis() async throws {
        let sides = try await RedisSides(options, needsSource: true, accepting: accepted.names)
        let trap = SignalTrap { _ in _exit(0) }
        let monitor = MirrorMonitor { Self.log($0) }
        let interval: Duration = .milliseconds(Int(refreshInterval * 1_000))
        try await withThrowingTaskGroup(of: Void.self) { [resyncKeyspaces] tasks in
            tasks.addTask {
                try await sides.follow(resyncs: resyncKeyspaces, every: interval, monitor)
            }
            if let address = metricsAddress.flatMap({ Address($0) }) {
                tasks.addTask { try await Self.serveMetrics(of: monitor, at: address) }
            }
            try await tasks.next()
            tasks.cancelAll()
        }
        withExtendedLifetime(trap) {}
    }

    private static func log(_ event: MirrorMonitor.Event) {
        let text =
            switch event {
            case .info(let text): text
            case .warning(let text): "warning: \(text)"
            }
        Output.log("\(UTCTime.text(UTCTime.now)) \(text)")
    }

    private static func serveMetrics(of monitor: MirrorMonitor, at address: Address) async throws {
        let router = Router()
        router.get("metrics") { _, _ in
            Response(
                status: .ok,
                headers: [.contentType: "text/plain; version=0.0.4; charset=utf-8"],
                body: ResponseBody(byteBuffer: ByteBuffer(string: monitor.metrics))
            )
        }
        let configuration = ApplicationConfiguration(
            address: .hostname(address.host, port: address.port)
        )
        do {
            try await Application(router: router, configuration: configuration).run()
        } catch {
            throw CommandFailure(
                failure: "cannot serve metrics on \(address)",
                cause: "\(error)",
                fix: "choose another --metrics-address"
            )
        }
    }
}
