internal import MartletNodeRuntime

/// The results of `/health`, `/livez` and `/readyz`; a check is exported once it has run.
struct ProbeCounters {
    private struct Row {
        let probe: String
        let check: ProbeRoute.Check
        var successes: UInt64 = 0
        var errors: UInt64 = 0
        var isPassing = false

        func labels(status: String? = nil) -> String {
            var pairs = [(name: "name", value: check.rawValue), (name: "type", value: probe)]
            if let status { pairs.insert((name: "status", value: status), at: 1) }
            return Exposition.labels(pairs)
        }
    }

    private var rows: [Row] = []
    private var healthSuccesses: UInt64 = 0
    private var healthFailures: UInt64 = 0

    mutating func recordHealth(isHealthy: Bool) {
        if isHealthy { healthSuccesses += 1 } else { healthFailures += 1 }
    }

    mutating func record(_ check: ProbeRoute.Check, of probe: String, isPassing: Bool) {
        let index = rows.firstIndex { $0.probe == probe && $0.check == check } ?? rows.count
        if index == rows.count { rows.append(Row(probe: probe, check: check)) }
        rows[index].isPassing = isPassing
        if isPassing { rows[index].successes += 1 } else { rows[index].errors += 1 }
    }

    func write(into page: inout Exposition) {
        page.write(.healthSuccesses, healthSuccesses)
        page.write(.healthFailures, healthFailures)
        page.write(.healthCheck) { samples in
            for row in rows { samples.add(row.labels(), UInt64(row.isPassing ? 1 : 0)) }
        }
        page.write(.healthChecks) { samples in
            for row in rows {
                samples.add(row.labels(status: "success"), row.successes)
                samples.add(row.labels(status: "error"), row.errors)
            }
        }
    }
}
