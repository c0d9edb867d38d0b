public import MartletFormats

/// A verdict on one node.
struct HostVerdict {
    var verdict: Verdict

    /// Orders the nodes that are fine: the higher, the closer to a problem.
    var strain = 0.0
}

extension HostReport {
    /// With fewer syncs, one outlier would be the 99th percentile, so the median is judged.
    private static let syncsForPercentileMin: UInt64 = 100

    /// Clients may use about two thirds of a low limit, and are rejected beyond that.
    private static let openFilesWarningShare = 0.6
    private static let openFilesCriticalShare = 0.9

    /// The usual default, which leaves room for fewer than 700 clients.
    private static let lowOpenFilesLimit: UInt64 = 1_024

    /// A certificate is due in the last fifth of its lifetime, but at most this long before it expires.
    private static let renewalMillisecondsMax = 30 * 86_400_000.0

    /// The verdicts on the disk and the memory without their figures, for a tenant.
    public var shortages: [Condition] {
        let verdicts: KeyValuePairs<Check, HostVerdict> = [
            .disk: diskVerdict(Thresholds()), .memory: memoryVerdict,
        ]
        return verdicts.filter { $0.value.verdict.status != .ok }.map { check, host in
            Condition(
                check,
                host.verdict.status == .critical ? .critical : .warning,
                "a node is short of \(check == .disk ? "disk space" : "memory for keys")",
                fix: "delete data that you do not need, or ask a cluster admin"
            ).about("shortage")
        }
    }

    func fsyncVerdict(_ thresholds: Thresholds) -> HostVerdict {
        let limit = thresholds.fsyncMilliseconds
        let fix =
            "move the data directory to a faster or dedicated disk; "
            + "see docs/operations/capacity.md"
        let hasPercentile = fsync.count >= Self.syncsForPercentileMin
        let value = Double(hasPercentile ? fsync.p99Us : fsync.medianUs) / 1_000
        let pending = Double(fsync.pendingUs) / 1_000
        if pending > 5 * limit, pending > value {
            let time = Format.duration(milliseconds: pending)
            let finding = "a write has been waiting for the disk for \(time)"
            return HostVerdict(verdict: Verdict(.critical, finding, fix: "check dmesg, or \(fix)"))
        }
        guard fsync.count > 0 else { return HostVerdict(verdict: .ok("no recent syncs")) }
        let finding =
            "\(hasPercentile ? "p99" : "median") \(Format.duration(milliseconds: value)) "
            + "over \(Format.count(fsync.count, "sync"))"
        guard value > limit else { return HostVerdict(verdict: .ok(finding), strain: value) }
        let status: CheckResult.Status = value > 5 * limit ? .critical : .warning
        return HostVerdict(verdict: Verdict(status, finding, fix: fix))
    }

    func diskVerdict(_ thresholds: Thresholds) -> HostVerdict {
        let fix =
            "enlarge the disk, or find the largest topics with 'martlet topic list' and run "
            + "'martlet topic trim TOPIC --before 1d', or compact the largest keyspaces; "
            + "see docs/operations/recovery.md#disk-full"
        let space = disk.map {
            "\(Format.bytes($0.freeBytes)) of \(Format.bytes($0.totalBytes)) free"
        }
        if storageFull || diskPressure != "normal" {
            let keys = diskPressure == "exhausted" ? "keys and offsets" : "puts to large keyspaces"
            let effect =
                storageFull
                ? "all writes are rejected" : "producers are rejected; \(keys) may be too"
            let finding = "\(space ?? "the disk is full"), and \(effect)"
            return HostVerdict(verdict: Verdict(.critical, finding, fix: fix))
        }
        guard let disk, let space, disk.totalBytes > 0 else {
            return HostVerdict(verdict: .ok("the file system reports no size"), strain: -100)
        }
        let usable = max(0, Double(disk.freeBytes) - Double(disk.reserveBytes))
        let percent = 100 * usable / Double(disk.totalBytes)
        guard percent < thresholds.diskFreePercent else {
            return HostVerdict(verdict: .ok(space), strain: -percent)
        }
        let reserved =
            ", of which \(Format.bytes(min(disk.freeBytes, disk.reserveBytes))) is reserved"
        let finding = space + (disk.reserveBytes > 0 ? reserved : "")
        return HostVerdict(verdict: Verdict(.warning, finding, fix: fix))
    }

    var memoryVerdict: HostVerdict {
        let fix =
            "add memory, or see which keyspaces take it with 'martlet keyspace list', delete keys and "
            + "run 'martlet keyspace compact NAME'; see docs/operations/memory.md"
        var (finding, share) = ("its version has no budget for keys", 0.0)
        if let keys = keyMemory {
            share = Double(keys.usedBytes) / Double(max(1, keys.limitBytes))
            finding =
                "keys take \(Format.bytes(keys.usedBytes)) of \(Format.bytes(keys.limitBytes))"
            if share >= 0.8 {
                return HostVerdict(
                    verdict: Verdict(share >= 0.95 ? .critical : .warning, finding, fix: fix)
                )
            }
            if Double(keys.tenantBytes) > 0.8 * Double(keys.tenantLimitBytes) {
                finding =
                    "the keys of tenant \(keys.tenant) take \(Format.bytes(keys.tenantBytes)) "
                    + "of its share of \(Format.bytes(keys.tenantLimitBytes))"
                return HostVerdict(verdict: Verdict(.warning, finding, fix: fix))
            }
        }
        guard let used = memoryBytes, let limit = memoryLimitBytes, used > limit / 10 * 9 else {
            return HostVerdict(verdict: .ok(finding), strain: share)
        }
        finding = "the process uses \(Format.bytes(used)) of \(Format.bytes(limit)); \(finding)"
        return HostVerdict(verdict: Verdict(.warning, finding, fix: fix))
    }

    var descriptorsVerdict: HostVerdict {
        let fix =
            "raise the limit to 65536 (LimitNOFILE, ulimit -Hn or prlimit), or close idle clients; "
            + "see docs/operations/capacity.md#open-files"
        guard let openFiles, let limit = openFilesLimit, limit > 0 else {
            let finding = "cannot count its open files: none may be left, or /proc is not mounted"
            return HostVerdict(verdict: Verdict(.unknown, finding, fix: fix))
        }
        let share = Double(openFiles) / Double(limit)
        let finding = "\(openFiles) of \(limit) open files"
        if share >= Self.openFilesWarningShare {
            let status: CheckResult.Status =
                share >= Self.openFilesCriticalShare ? .critical : .warning
            return HostVerdict(verdict: Verdict(status, finding, fix: fix))
        }
        guard limit > Self.lowOpenFilesLimit else {
            let finding = "the open file limit is only \(limit)"
            return HostVerdict(verdict: Verdict(.warning, finding, fix: fix))
        }
        return HostVerdict(verdict: .ok(finding), strain: share)
    }

    /// Judged by the node's own clock, as its TLS library does.
    var certificatesVerdict: HostVerdict {
        let verdicts = certificates.map(verdict(on:))
        if let problem = Verdict.combining(verdicts.map(\.verdict).filter { $0.status != .ok }) {
            return HostVerdict(verdict: problem)
        }
        return verdicts.max { $0.strain < $1.strain }
            ?? HostVerdict(verdict: .ok("TLS is not used"), strain: -.infinity)
    }

    private func verdict(on certificate: CertificateReport) -> HostVerdict {
        let fix =
            "install a new certificate; see docs/operations/certificates.md#renew-a-certificate"
        let (start, end) = (Double(certificate.notBeforeMs), Double(certificate.notAfterMs))
        let (file, remaining) = (certificate.file, end - Double(timeMs))
        guard remaining > 0 else {
            let finding = "\(file) expired \(Format.duration(milliseconds: -remaining)) ago"
            return HostVerdict(verdict: Verdict(.critical, finding, fix: fix))
        }
        guard start <= Double(timeMs) else {
            let finding = "\(file) is not valid yet"
            return HostVerdict(
                verdict: Verdict(.critical, finding, fix: "correct the clock, or \(fix)")
            )
        }
        let finding = "\(file) expires in \(Format.duration(milliseconds: remaining))"
        // Martlet's CAs backdate a certificate by an hour, which is no part of its lifetime.
        let (span, backdating) = (end - start, 3_600_000.0)
        let lifetime = span > backdating ? span - backdating : span
        let notice = min(Self.renewalMillisecondsMax, lifetime / 5)
        guard remaining < notice else {
            return HostVerdict(verdict: .ok(finding), strain: -remaining)
        }
        let status: CheckResult.Status = remaining < notice / 4 ? .critical : .warning
        return HostVerdict(verdict: Verdict(status, finding, fix: fix))
    }
}
