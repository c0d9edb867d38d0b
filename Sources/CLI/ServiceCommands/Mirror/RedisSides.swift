import ArgumentParser
import MartletCLISupport
import MartletHost
import MartletMirroring
import MartletResources

/// What the `mirror` commands do with `--redis`.
struct RedisSides: Sendable {
    /// Nil for a failover.
    private let source: Connection?
    private let target: Connection
    private let ports: (source: RedisPort?, target: RedisPort)
    private let acceptedRisks: [String]

    init(_ options: MirrorOptions, needsSource: Bool, accepting risks: [String]) async throws {
        let from: MirrorSide = try options.source.side(timeoutSeconds: options.timeout ?? 30)
        source = needsSource || from.isGiven ? try from.redisConnection() : nil
        target = try options.target.side(timeoutSeconds: options.timeout ?? 30).redisConnection()
        try await target.locate()
        func port(_ role: String, _ connection: Connection) throws -> RedisPort {
            var port: RedisPort = connection.redisPort(role)
            port.anonymousAccess = try connection.anonymousAccess()
            return port
        }
        ports = (try source.map { try port("source", $0) }, try port("target", target))
        acceptedRisks = risks
    }

    func follow(resyncs: Bool, every interval: Duration, _ monitor: MirrorMonitor) async throws {
        guard let source = ports.source else { preconditionFailure("a mirror has a source") }
        let mirror = RedisMirror(
            from: source,
            to: ports.target,
            resyncs: resyncs,
            accepting: acceptedRisks,
            monitor: monitor
        )
        try await explaining("the mirror has stopped") {
            try await mirror.run(reportingEvery: interval)
        }
    }

    func showStatus(wait: Int?, _ output: OutputOptions) async throws {
        let deadline: ContinuousClock.Instant = .now + .seconds(wait ?? 0)
        var report: RedisMirrorReport = try await readReport()
        while !report.isCaughtUp, .now < deadline { report = try await readReport() }
        show(report, state: report.state, output)
        guard let wait, !report.isCaughtUp else { return }
        throw CommandFailure(
            .timedOut,
            failure: "the target has not caught up within \(wait) s",
            cause: report.plan.objections ?? "it has no copy, or a promotion was interrupted",
            fix: report.plan.advice ?? "start the mirror, or repeat the promotion"
        )
    }

    func promote(_ confirmation: Confirmation, _ output: OutputOptions) async throws {
        let report: RedisMirrorReport = try await readReport()
        guard report.hasCopy else {
            throw CommandFailure(
                failure: "there is nothing to promote",
                cause: "the target has no copy of a Redis server",
                fix: "check the target with 'martlet mirror status --redis'"
            )
        }
        guard try confirmation.approve(report.plan) else {
            return show(report, state: report.state, output)
        }
        let hasLateWrites: Bool = try await explaining(
            "the promotion is not complete: run the command again"
        ) {
            try await report.promote()
        }
        show(report, state: "promoted", output)
        guard hasLateWrites, !confirmation.acceptedRisks.contains("uncopied-data") else { return }
        throw CommandFailure(
            failure: "the target was promoted, but may lack writes that the source took meanwhile",
            cause: "the source has changed since it was compared, or does not answer",
            fix: "stop the source's clients, and repeat their last writes on the target"
        )
    }

    private func readReport() async throws -> RedisMirrorReport {
        try await explaining("cannot compare the copy with its source") {
            try await RedisMirrorReport(
                source: ports.source,
                target: ports.target,
                accepting: acceptedRisks
            )
        }
    }

    private func show(_ report: RedisMirrorReport, state: String, _ output: OutputOptions) {
        let differences: [String] = report.plan.risks.map(\.description)
        output.show(
            [
                "caught_up": .flag(report.isCaughtUp), "state": .text(state),
                "keys": .number(report.keyCount),
                "lag_bytes": .integer(report.lag), "differences": .texts(differences),
            ],
            table: [
                ["STATE", "KEYS", "LAG", "SAFE TO SWITCH"],
                [
                    state, "\(report.keyCount)", report.lag.map { "\($0) bytes" } ?? "unknown",
                    report.isCaughtUp
                        ? "yes" : (["no"] + differences.prefix(1)).joined(separator: ": "),
                ],
            ]
        )
    }

    private func explaining<Value>(
        _ failure: String,
        _ body: () async throws -> Value
    ) async throws -> Value {
        let fix = "see docs/operations/migrate.md#from-redis"
        do {
            return try await body()
        } catch let error as RedisError {
            Output.warn("\(failure): \(error)")
            throw await (error.role == "source" ? source ?? target : target).explain(
                error,
                isWriting: error.role != "source",
                fix: fix
            )
        } catch let error as RDBSnapshot.Rejection {
            throw CommandFailure(
                failure: "cannot copy the source's snapshot",
                cause: "\(error)",
                fix: fix
            )
        } catch {
            throw CommandFailure(failure: failure, cause: "\(error)", fix: fix)
        }
    }
}
