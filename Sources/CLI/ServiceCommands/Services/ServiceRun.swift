import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletClientCore
import MartletHost
import MartletServiceModel

struct ServiceRun: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Keep an instance registered while a command runs and a health check passes.",
        discussion: """
            Without a command, it runs until it is stopped. On SIGTERM, SIGINT or SIGHUP it \
            deregisters, waits for --drain-time, and sends SIGTERM to the command. It exits with \
            the command's status. Signals such as SIGUSR1 and SIGQUIT are passed on.
              martlet service run web --address 10.0.0.7:8000 --check-http /health -- ./web-server
              martlet service run db --address 10.0.0.8:5432 --check pg_isready
            """
    )

    @OptionGroup var given: InstanceOptions

    @Flag(help: "Check that the address accepts connections.")
    var checkTcp = false

    @Option(
        help: ArgumentHelp("Check that a plain HTTP GET returns 2xx or 3xx.", valueName: "path")
    )
    var checkHttp: String?

    @Option(help: ArgumentHelp("Check that a shell command exits with 0.", valueName: "command"))
    var check: ByteArgument?

    @Option(
        help: ArgumentHelp(
            "The time between checks, and in whole seconds their timeout.",
            valueName: "duration"
        )
    )
    var checkInterval = "2s"

    @Option(help: ArgumentHelp("The failed checks in a row that deregister.", valueName: "count"))
    var checkFailures = 2

    @Option(
        help: ArgumentHelp(
            "How long the command keeps running after a signal has deregistered it.",
            valueName: "duration"
        )
    )
    var drainTime = "2s"

    @Flag(help: "Pass SIGHUP on to the command, which reloads on it, instead of stopping.")
    var forwardSighup = false

    @OptionGroup(title: "Connection") var http: HTTPOptions

    @Argument(parsing: .postTerminator, help: "The command to run, after --.")
    var command: [ByteArgument] = []

    func validate() throws {
        guard [checkTcp, checkHttp != nil, check != nil].count(where: \.self) <= 1 else {
            throw ValidationError("Give only one of --check-tcp, --check-http and --check.")
        }
        if forwardSighup, command.isEmpty {
            throw ValidationError("--forward-sighup needs a command after --.")
        }
        guard checkFailures >= 1 else {
            throw ValidationError("--check-failures must be at least 1.")
        }
        if let path = checkHttp,
            !path.hasPrefix("/") || !path.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
        {
            throw ValidationError("--check-http takes a percent-encoded path, such as /health.")
        }
    }

    func run() async throws {
        let instance = try given.instance()
        let supervisor = InstanceSupervisor(
            service: given.service,
            instance: instance,
            timeToLive: try given.timeToLive(),
            check: try healthCheck(of: Endpoint(host: instance.address, port: instance.port)),
            drainTime: try InstanceOptions.duration(drainTime, for: "--drain-time", atLeast: "0s"),
            forwardsHangup: forwardSighup
        )
        let status = try await http.withServicesOnDemand {
            try await supervisor.run(command, connect: $0)
        }
        if status != 0 { throw ExitCode(status) }
    }

    private func healthCheck(of endpoint: Endpoint) throws(CLIError) -> HealthCheck? {
        let interval = try InstanceOptions.duration(
            checkInterval,
            for: "--check-interval",
            atLeast: "100ms"
        )
        let probe: HealthCheck.Probe? =
            checkTcp
            ? .tcp(endpoint)
            : checkHttp.map { .http(endpoint, path: $0) } ?? check.map { .command($0) }
        return probe.map { HealthCheck(probe: $0, interval: interval, failuresMax: checkFailures) }
    }
}

extension ServiceRun: TakesBytes {
    var data: [ByteArgument?] { [check] + command.map(Optional.some) }
}
