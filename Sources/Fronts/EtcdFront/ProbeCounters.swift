internal import Telemetry

/// The results of the checks of `/livez` and `/readyz`; a check is exported once it has run.
struct ProbeCounters {
    private struct Row {
        let probe: String
        let check: PlainHTTP.Check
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

    mutating func record(_ check: PlainHTTP.Check, of probe: String, isPassing: Bool) {
        let index = rows.firstIndex { $0.probe == probe && $0.check == check } ?? rows.count
        if index == rows.count { rows.append(Row(probe: probe, check: check)) }
        rows[index].isPassing = isPassing
        if isPassing { rows[index].successes += 1 } else { rows[index].errors += 1 }
    }

    func write(into page: inout Exposition) {
        page.write(.healthCheck) { samples in
            for row in rows { samples.add(row.labels(), row.isPassing ? 1 : 0) }
        }
        page.write(.healthChecks) { samples in
            for row in rows {
                samples.add(row.labels(status: "success"), row.successes)
                samples.add(row.labels(status: "error"), row.errors)
            }
        }
    }
}
