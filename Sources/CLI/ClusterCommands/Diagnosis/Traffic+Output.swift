import MartletCLISupport
import MartletMonitoring

/// The output of `martlet top`.
extension Traffic {
    var lines: [String] {
        var lines = [
            "\(Format.decimal(total.requests)) requests/s, \(Format.bytes(total.bytesIn))/s in, "
                + "\(Format.bytes(total.bytesOut))/s out"
        ]
        if !missingNodes.isEmpty {
            lines.append("not included: " + missingNodes.joined(separator: ", "))
        }
        func table<Resource>(
            _ header: [String],
            _ entries: [Entry<Resource>],
            _ cells: (Resource) -> [String]
        ) {
            guard !entries.isEmpty else { return }
            let rows = entries.map { entry -> [String] in
                var row = cells(entry.resource)
                row.insert(contentsOf: entry.rates.cells, at: 1)
                return row
            }
            lines += [""] + Table.lines([header] + rows)
        }
        let bytes = ["IN/S", "OUT/S"]
        table(["NODE", "REQUESTS/S"] + bytes + ["CPU", "MEMORY", "DISK FREE"], nodes ?? []) {
            node in
            [node.name, node.cpu.map { Format.decimal(100 * $0) + "%" } ?? "-"]
                + [node.memoryBytes, node.diskFreeBytes].map { $0.map { Format.bytes($0) } ?? "-" }
        }
        table(["TENANT", "REQUESTS/S"] + bytes + ["THROTTLED/S"], tenants) {
            [$0.name, Format.decimal($0.throttled)]
        }
        table(["PARTITION", "RECORDS/S"] + bytes + ["SIZE"], partitions) {
            ["\($0.topic)/\($0.partition)", Format.bytes($0.sizeBytes)]
        }
        table(["KEYSPACE", "REQUESTS/S"] + bytes + ["SIZE"], keyspaces) {
            [$0.name, Format.bytes($0.sizeBytes)]
        }
        return lines
    }

    /// The same fields as the admin API's.
    var value: OutputValue {
        func list<Resource>(
            _ entries: [Entry<Resource>],
            _ fields: (Resource) -> OutputValue
        ) -> OutputValue {
            .list(entries.map { fields($0.resource).appending($0.rates.fields) })
        }
        return [
            "time_ms": .number(timeMs), "total": .fields(total.fields),
            "missing_nodes": .texts(missingNodes),
            "nodes": list(nodes ?? [], \.value), "tenants": list(tenants, \.value),
            "partitions": list(partitions) {
                [
                    "topic": .text($0.topic), "partition": .integer($0.partition),
                    "size_bytes": .integer($0.sizeBytes),
                ]
            },
            "keyspaces": list(keyspaces) {
                ["name": .text($0.name), "size_bytes": .integer($0.sizeBytes)]
            },
        ]
    }
}

extension Traffic.Node {
    fileprivate var value: OutputValue {
        [
            "name": .text(name), "cpu": cpu.map { .decimal($0) } ?? .null,
            "memory_bytes": .integer(memoryBytes), "disk_free_bytes": .integer(diskFreeBytes),
            "disk_total_bytes": .integer(diskTotalBytes),
        ]
    }
}

extension Traffic.Tenant {
    fileprivate var value: OutputValue {
        let quotas = usage.sorted { $0.key < $1.key }.map {
            OutputValue.Field(name: $0.key, value: .decimal($0.value, places: 1))
        }
        return [
            "name": .text(name), "throttled": .decimal(throttled, places: 1),
            "usage": .fields(quotas),
        ]
    }
}

extension Traffic.Rates {
    fileprivate var cells: [String] {
        [Format.decimal(requests), Format.bytes(bytesIn), Format.bytes(bytesOut)]
    }

    fileprivate var fields: [OutputValue.Field] {
        [("requests", requests), ("bytes_in", bytesIn), ("bytes_out", bytesOut)].map {
            OutputValue.Field(name: $0, value: .decimal($1, places: 1))
        }
    }
}
