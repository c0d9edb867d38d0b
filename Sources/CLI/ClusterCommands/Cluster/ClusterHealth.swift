import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletMonitoring

extension Cluster {
    struct Health: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "health",
            abstract: "Check every group's leader and replicas, and which nodes are safe to stop.",
            discussion: """
                Exits with 2 if a group is leaderless or under-replicated, or if a disk, the memory or \
                an alarm rejects writes, or if a node's report is missing. It also lists the checks \
                of 'martlet doctor' that are not ok. It needs no quorum, and shows the view of the \
                first endpoint that can report. Endpoints of two clusters also exit with 2.

                Example:
                  martlet cluster health --node n2 && ssh n2 systemctl restart martlet
                """
        )

        @Option(
            help: ArgumentHelp(
                "Only check whether this member is safe to stop, and exit with 2 if it is not.",
                valueName: "member"
            )
        )
        var node: String?

        @Flag(help: "Exit with 2 only for missing leaders or replicas, not for rejected writes.")
        var replicasOnly = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            let target = try etcd.target(.cluster)
            let report: HealthReport
            do {
                report = try await firstReport(from: target)
            } catch let error as ClientError {
                var failure = await target.explain(error)
                if let reason = error.reasonForNoReport {
                    failure.error = CLIError(
                        failure: "no endpoint can report the cluster's health",
                        cause: reason,
                        fix: "start the other nodes, or ask one with --endpoints; if a log reports "
                            + "damage, see docs/operations/recovery.md#damaged-data"
                    )
                }
                // Scripts must tell a node that cannot report from a cluster that does not exist yet.
                if case .refused = error, failure.exitCode == .unavailable {
                    failure.exitCode = .failure
                }
                if error.isFromTwoClusters { failure.exitCode = .degraded }
                throw failure
            }
            if !report.isComplete {
                Output.note(
                    "the login did not succeed without a quorum, so only the control group is shown; "
                        + "check the user and the password"
                )
            }
            guard let node else {
                report.value.show(as: output.format) { report.showText() }
                let hasPassed = replicasOnly ? report.isReplicated : report.isHealthy
                if !hasPassed { throw ExitCode.degraded }
                return
            }
            let member = try report.members.named(node)
            guard let safety = report.health.nodes.first(where: { $0.id == member.id }) else {
                throw CommandFailure(
                    failure: "cannot tell whether \(member.label) is safe to stop",
                    cause: "the members changed during the check",
                    fix: "run this command again"
                )
            }
            output.show(report.value(of: safety), message: report.verdict(on: safety))
            if safety.groupsAtRisk > 0 { throw ExitCode.degraded }
        }

        private func firstReport(from target: EtcdTarget) async throws -> HealthReport {
            try await target.connection.locatedInOneCluster().firstAnswer { endpoint in
                try await fetch(from: target, at: endpoint)
            }
        }

        private func fetch(
            from target: EtcdTarget,
            at endpoint: Endpoint
        ) async throws -> HealthReport {
            let examiner = ClusterExaminer(target: target)
            let list = try await examiner.memberList(at: endpoint, isLinearizable: false)
            let (access, hasQuorum) = await examiner.login(at: endpoint)
            do {
                return try await EtcdClient.withConnection(
                    to: [endpoint],
                    keyspace: target.keyspace,
                    access
                ) { try await read(from: $0, list) }
            } catch let error as ClientError
                where error.isTransient && hasQuorum == false && access.user != nil
            {
                // A keyspace does not reject a wrong password until it has a leader.
                let down = await Self.unreachable(list.members, examiner.anonymous)
                return HealthReport(withoutQuorum: list, down: down)
            }
        }

        private func read(
            from client: EtcdClient,
            _ list: MemberListResponse
        ) async throws(ClientError) -> HealthReport {
            var report = HealthReport(try await client.health(), list.members)
            guard node == nil else { return report }
            var facts = ClusterFacts(list)
            facts.health = report.health
            await facts.readReports(from: client, withTraffic: false)
            report.check(facts)
            return report
        }

        /// The members that accept no connection.
        static func unreachable(
            _ members: [Member],
            _ access: ClientAccess
        ) async -> [UInt64] {
            await withTaskGroup(of: UInt64?.self) { probes in
                for member in members {
                    probes.addTask {
                        guard let endpoint = member.endpoint,
                            let client = try? await EtcdClient.connect(to: [endpoint], access)
                        else { return member.id }
                        await client.close()
                        return nil
                    }
                }
                var down: [UInt64] = []
                for await case let id? in probes { down.append(id) }
                return down.sorted()
            }
        }
    }
}

extension [Endpoint] {
    /// Asks one endpoint after another while they are down, damaged or not ready.
    ///
    /// If all fail, the error is that of the first node that responded.
    fileprivate func firstAnswer<Value>(
        _ ask: (Endpoint) async throws -> Value
    ) async throws -> Value {
        var failures: [ConnectionFailure] = []
        var rejection: ClientError?
        for endpoint in self {
            do {
                return try await ask(endpoint)
            } catch ClientError.connectionFailed(let more) {
                failures += more
            } catch let error as ClientError where error.isTransient {
                rejection = rejection ?? error
            }
        }
        throw rejection ?? ClientError.connectionFailed(failures)
    }
}

extension ClientError {
    fileprivate var isFromTwoClusters: Bool {
        guard case .connectionFailed(let failures) = self,
            case .otherCluster? = failures.first?.reason
        else { return false }
        return true
    }
}
