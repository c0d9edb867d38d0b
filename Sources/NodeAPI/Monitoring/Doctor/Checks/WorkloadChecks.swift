internal import MartletFormats

// The checks of what clients do, and may do.
extension Checks {
    /// A hot partition is written this many times as fast as the topic's others on average.
    private static let hotPartitionFactor = 4.0

    var hangingTransactions: Verdict {
        let lists = (facts.answers ?? []).compactMap { $0.report?.transactions }
        guard !lists.isEmpty else { return unknown }
        let hanging = lists.joined()
            .filter { Double($0.idleMs) > thresholds.transactionIdleMilliseconds }
            .sorted { $0.idleMs > $1.idleMs }
        let problems = hanging.map { transaction in
            let (topic, partition) = (transaction.topic, transaction.partition)
            let finding =
                "\(topic)/\(partition) is blocked at offset \(transaction.startOffset) by producer "
                + "\(transaction.producer), idle for "
                + Format.duration(milliseconds: Double(transaction.idleMs))
            // A stored name has a slash only after its tenant.
            let parts = topic.split(separator: "/", maxSplits: 1)
            let fix =
                (parts.count == 2 ? "as an admin of tenant \(parts[0]): " : "")
                + "kafka-transactions.sh --bootstrap-server HOST:PORT abort "
                + "--topic \(parts.last ?? "") --partition \(partition) "
                + "--start-offset \(transaction.startOffset)"
            return Verdict(.critical, finding, fix: fix)
        }
        let limit = Format.duration(milliseconds: thresholds.transactionIdleMilliseconds)
        return notingAbsentMembers(
            Verdict.combining(problems) ?? .ok("no open transaction has been idle for \(limit)")
        )
    }

    var hotPartitions: Verdict {
        guard let traffic = facts.traffic, traffic.nodes?.isEmpty == false else { return unknown }
        var topicRates: [String: Double] = [:]
        for entry in traffic.partitions {
            topicRates[entry.resource.topic, default: 0] += entry.rates.bytesIn
        }
        let problems = traffic.partitions.compactMap { entry -> Verdict? in
            let (partition, rate) = (entry.resource, entry.rates.bytesIn)
            let total = topicRates[partition.topic] ?? rate
            guard partition.partitionCount > 1, rate > thresholds.hotPartitionBytesPerSecond,
                rate > Self.hotPartitionFactor * (total - rate)
                    / Double(partition.partitionCount - 1)
            else { return nil }
            let finding =
                "\(partition.topic)/\(partition.partition) takes \(Format.bytes(rate))/s, "
                + "\(Format.decimal(100 * rate / total))% of the writes to "
                + "\(partition.partitionCount) partitions"
            let fix = "give the records more distinct keys, or none; follow it with 'martlet top'"
            return Verdict(.warning, finding, fix: fix)
        }
        return notingAbsentMembers(
            Verdict.combining(problems)
                ?? .ok("no partition is written far more than its topic's others")
        )
    }

    var deletion: Verdict {
        let hosts = (facts.answers ?? []).compactMap { $0.report?.host }
        guard !hosts.isEmpty else { return unknown }
        guard hosts.contains(where: \.deletionPaused) else {
            return .ok("automatic deletion is not paused")
        }
        return Verdict(
            .warning,
            "automatic deletion is paused, so disks can fill up",
            fix: "martlet cluster deletion status; see docs/operations/recovery.md#after-a-recovery"
        )
    }

    var openAccess: Verdict {
        let hosts = (facts.answers ?? []).compactMap { member in
            member.report?.host.map { (name: member.name, report: $0) }
        }
        guard !hosts.isEmpty else { return unknown }
        let secure = "martlet cluster secure --admin NAME; see docs/operations/secure.md"
        let isRequired = hosts.allSatisfy(\.report.requiresAuthentication)
        var problems = hosts.flatMap { name, host in
            host.listeners.filter { !$0.loopback }.compactMap { listener -> Verdict? in
                guard var problem = Self.exposure(of: listener, host, fix: secure) else {
                    return nil
                }
                problem.finding =
                    "\(name): \(listener.service) \(listener.address) \(problem.finding)"
                return problem
            }
        }
        let isLocal =
            facts.members.count == 1
            && hosts.allSatisfy { $0.report.listeners.allSatisfy(\.loopback) }
        if !isRequired, !isLocal {
            problems.append(
                Verdict(.warning, "the cluster does not require authentication", fix: secure)
            )
        }
        let finding =
            isRequired ? "authentication is required" : "the node listens on loopback only"
        return notingAbsentMembers(Verdict.combining(problems) ?? .ok(finding))
    }

    /// What is wrong with a listener that other machines can reach; `fix` is that of a missing login.
    private static func exposure(
        of listener: ListenerReport,
        _ host: HostReport,
        fix: String
    ) -> Verdict? {
        let useTLS = "require TLS; see docs/operations/secure.md"
        switch listener.service {
        case "peer":
            guard !listener.tls else { return nil }
            return Verdict(.critical, "takes plain text, so anyone can act as a node", fix: useTLS)
        case "etcd", "kafka", "resp", "xds":
            let hasLogin =
                host.requiresAuthentication || listener.authenticates
                || listener.service == "etcd" && host.hasEtcdAuthentication
            guard hasLogin else { return Verdict(.critical, "accepts anonymous clients", fix: fix) }
            return listener.tls ? nil : Verdict(.warning, "takes logins without TLS", fix: useTLS)
        default: return nil
        }
    }
}
