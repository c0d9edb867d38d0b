import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletMonitoring
import MartletResources

struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check a cluster or this machine for problems, and name their fixes.",
        discussion: """
            Checks what rejects writes or endangers data: the quorum, replicas, disks, memory, \
            alarms, quotas, certificates, keys, background jobs and advertised addresses. It \
            needs no quorum. Exits with 2 unless every check is ok.

            Examples:
              martlet doctor --endpoints n1:2379,n2:2379,n3:2379
              martlet doctor --data-dir /var/lib/martlet
            """
    )

    @Option(
        name: .customLong("data-dir"),
        help: ArgumentHelp(
            "Check this machine and the disk of this directory, with or without a node. "
                + "A cluster is then checked only with --endpoints or --context.",
            valueName: "directory"
        )
    )
    var dataDirectory: String?

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Thresholds") var limits: ThresholdOptions
    @OptionGroup(title: "Connection") var admin: AdminOptions

    func run() async throws {
        let thresholds = try limits.thresholds()
        let namesCluster = !admin.endpoints.isEmpty || admin.shared.context != nil
        let target = dataDirectory == nil || namesCluster ? try admin.target() : nil
        let checks = try await Progress.during("checking") {
            var checks = try dataDirectory.map { try LocalHostProbe($0).checks(thresholds) } ?? []
            if let target { checks += try await Self.check(target, thresholds) }
            return checks
        }
        let isHealthy = checks.allSatisfy { $0.status == .ok }
        let value: OutputValue = [
            "healthy": .flag(isHealthy), "checks": .list(checks.map(\.value)),
        ]
        value.show(as: output.format) { Self.show(checks) }
        if !isHealthy { throw ExitCode.degraded }
    }

    /// A cluster that cannot be reached is a finding, but a rejected login is the caller's error.
    private static func check(
        _ target: EtcdTarget,
        _ thresholds: Thresholds
    ) async throws
        -> [CheckResult]
    {
        do throws(ClientError) {
            return try await ClusterExaminer(target: target, timeoutSecondsMin: 10).examine {
                facts,
                client in
                let connection = Verdict.ok("connected to \(facts.name(of: facts.source))")
                var (checks, names) = (Checks.run(on: facts, thresholds), PrefixNames())
                if let client, checks.map(\.finding).contains(where: PrefixNames.isNeeded) {
                    await names.read(from: client)
                }
                for index in checks.indices {
                    checks[index].finding = names.resolving(checks[index].finding)
                }
                return [CheckResult("connection", connection)] + checks
            }
        } catch {
            let failure = await target.explain(error)
            guard error.isTransient, failure.exitCode != .denied else { throw failure }
            let finding = "\(failure.error.failure): \(failure.error.cause)"
            return [CheckResult("connection", Verdict(.critical, finding, fix: failure.error.fix))]
        }
    }

    private static func show(_ checks: [CheckResult]) {
        Table.show([CheckResult.heading] + checks.flatMap(\.rows))
        let counts = CheckResult.Status.allCases.reversed().compactMap { status in
            let count = checks.count { $0.status == status }
            return count > 0 ? "\(count) \(status.rawValue)" : nil
        }
        print("\n" + counts.joined(separator: ", "))
    }
}

extension CheckResult {
    static let heading = ["CHECK", "STATUS", "FINDING"]

    var rows: [[String]] {
        let row = [name, status.rawValue, finding]
        guard let fix else { return [row] }
        return [row, ["", "", "fix: \(Hints.completed(fix))"]]
    }

    var value: OutputValue {
        [
            "name": .text(name), "status": .text(status.rawValue), "finding": .text(finding),
            "fix": .optional(fix),
        ]
    }
}
