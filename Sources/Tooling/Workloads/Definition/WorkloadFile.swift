public import MartletNodeSettings

/// Parses workload files.
public enum WorkloadFile {
    private typealias Limits = WorkloadLimits

    /// Parses and validates a workload.
    ///
    /// - Throws: An error that names `file`, the line and the field.
    public static func parse(_ text: String, file: String) throws(CLIError) -> Workload {
        let root = try YAMLField.document(text, file: file)
        try root.expectFields([
            "duration", "rate", "bursts", "connections", "concurrency", "seed", "operations",
            "keys", "topics",
        ])
        var workload = Workload()
        workload.seconds = try root["duration"]?.seconds(in: Limits.seconds) ?? workload.seconds
        workload.rate = try root["rate"]?.number(in: Limits.rate)
        if let field = root["bursts"] { workload.bursts = try bursts(field, above: workload.rate) }
        workload.connections =
            try root["connections"]?.integer(in: Limits.connections) ?? workload.connections
        workload.concurrency = try root["concurrency"]?.integer(in: Limits.concurrency)
        if let field = root["seed"] { workload.seed = UInt64(try field.integer(in: 0...Int.max)) }
        let operations = try root.required("operations", example: "{put: 20, get: 80}")
        workload.weights = try weights(operations)
        if let field = root["keys"] {
            workload.keys = try keys(field)
            guard workload.usesKeys else {
                throw field.invalid(
                    "no operation uses keys",
                    fix: "add put, get, range, delete or txn to 'operations', or remove 'keys'"
                )
            }
        }
        if workload.share(of: .produce) > 0 {
            workload.topics = try topics(root.required("topics", example: "[{name: orders}]"))
        } else if let field = root["topics"] {
            throw field.invalid(
                "no operation uses topics",
                fix: "add produce to 'operations', or remove 'topics'"
            )
        }
        return workload
    }

    /// Parses a duration that may contain spaces, such as `90 s` or `1d 12h`.
    public static func seconds(in text: String) -> Double? {
        Interval.nanoseconds(in: text.filter { !$0.isWhitespace }).map { Double($0) / 1e9 }
    }

    private static func bursts(
        _ field: YAMLField,
        above base: Double?
    ) throws(CLIError) -> Workload.Bursts {
        try field.expectFields(["rate", "every", "length"])
        guard let base else {
            throw field.invalid(
                "bursts need a rate to rise from",
                fix: "add 'rate' at the top level"
            )
        }
        let rate = try field.required("rate", example: "5000")
        let length = try field.required("length", example: "2s")
        let bursts = Workload.Bursts(
            rate: try rate.number(in: Limits.rate),
            period: try field.required("every", example: "10s").seconds(in: Limits.seconds),
            length: try length.seconds(in: Limits.seconds)
        )
        guard bursts.rate >= base else {
            throw rate.invalid("it is the total rate during a burst, so it cannot be below 'rate'")
        }
        guard bursts.length < bursts.period else {
            throw length.invalid("a burst must be shorter than 'every'")
        }
        return bursts
    }

    private static func weights(
        _ field: YAMLField
    ) throws(CLIError) -> [Workload.Operation: Double] {
        try field.expectFields(Workload.Operation.allCases.map(\.rawValue))
        var weights: [Workload.Operation: Double] = [:]
        for operation in Workload.Operation.allCases {
            weights[operation] = try field[operation.rawValue]?.number(in: 0...1e9)
        }
        guard weights.values.contains(where: { $0 > 0 }) else {
            throw field.invalid(
                "no operation has a weight above 0",
                fix: "add one, such as 'put: 1'"
            )
        }
        return weights
    }

    private static func keys(_ field: YAMLField) throws(CLIError) -> Workload.Keys {
        try field.expectFields([
            "count", "distribution", "key-size", "value-size", "range-limit", "serializable",
            "preload", "watchers", "history", "replicas",
        ])
        var keys = Workload.Keys()
        keys.count = try field["count"]?.integer(in: Limits.keyCount) ?? keys.count
        if let field = field["distribution"] { keys.distribution = try distribution(field) }
        keys.keyBytes = try field["key-size"]?.bytes(in: Limits.keyBytes) ?? keys.keyBytes
        if let field = field["value-size"] { keys.valueBytes = try sizes(field) }
        keys.rangeLimit =
            try field["range-limit"]?.integer(in: Limits.rangeLimit) ?? keys.rangeLimit
        keys.isSerializable = try field["serializable"]?.flag() ?? keys.isSerializable
        keys.preloads = try field["preload"]?.flag() ?? keys.preloads
        keys.watchers = try field["watchers"]?.integer(in: Limits.watchers) ?? keys.watchers
        keys.historySeconds =
            try field["history"]?.seconds(in: Limits.retentionSeconds) ?? keys.historySeconds
        if let field = field["replicas"] {
            keys.replicas = Int(try field.choice(among: ["3", "5", "all"]))
        }
        return keys
    }

    private static func topics(_ list: YAMLField) throws(CLIError) -> [Workload.Topic] {
        let items = try list.items()
        guard (1...Limits.topics).contains(items.count) else {
            throw list.invalid("expected 1 to \(Limits.topics) topics")
        }
        var topics: [Workload.Topic] = []
        for item in items {
            let topic = try topic(item)
            guard !topics.contains(where: { $0.name == topic.name }) else {
                throw (item["name"] ?? item).invalid("an earlier topic has the same name")
            }
            topics.append(topic)
        }
        guard topics.reduce(0, { $0 + $1.groups * $1.consumersPerGroup }) <= Limits.consumers else {
            throw list.invalid("the topics have more than \(Limits.consumers) consumers in all")
        }
        return topics
    }

    private static func topic(_ field: YAMLField) throws(CLIError) -> Workload.Topic {
        try field.expectFields([
            "name", "weight", "partitions", "distribution", "replicas", "retention", "value-size",
            "batch-records", "groups", "consumers",
        ])
        let name = try field.required("name", example: "orders")
        var topic = Workload.Topic(name: try name.text())
        guard isName(topic.name) else {
            throw name.invalid("expected 1 to 64 ASCII letters, digits, '.', '_' and '-'")
        }
        topic.weight = try field["weight"]?.number(in: 0.001...1e9) ?? topic.weight
        topic.partitions =
            try field["partitions"]?.integer(in: Limits.partitions) ?? topic.partitions
        if let field = field["distribution"] { topic.distribution = try distribution(field) }
        topic.replicas = try field["replicas"]?.integer(in: Limits.replicas)
        topic.retentionSeconds =
            try field["retention"]?.seconds(in: Limits.retentionSeconds) ?? topic.retentionSeconds
        if let field = field["value-size"] { topic.valueBytes = try sizes(field) }
        topic.batchRecords =
            try field["batch-records"]?.integer(in: Limits.batchRecords) ?? topic.batchRecords
        topic.groups = try field["groups"]?.integer(in: Limits.groups) ?? topic.groups
        topic.consumersPerGroup =
            try field["consumers"]?.integer(in: Limits.consumersPerGroup) ?? topic.consumersPerGroup
        // A record's framing takes up to 13 bytes.
        guard (topic.valueBytes.upperBound + 13) * topic.batchRecords <= Limits.batchBytes else {
            throw (field["batch-records"] ?? field["value-size"] ?? field).invalid(
                "a batch could exceed \(Limits.batchBytes) bytes",
                fix: "lower batch-records or value-size"
            )
        }
        return topic
    }

    /// Whether `text` can be part of the name of a topic, a group and a key.
    public static func isName(_ text: String) -> Bool {
        (1...64).contains(text.utf8.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }

    private static func sizes(_ field: YAMLField) throws(CLIError) -> ClosedRange<Int> {
        guard field.isMapping else {
            let size = try field.bytes(in: Limits.valueBytes)
            return size...size
        }
        try field.expectFields(["min", "max"])
        let low = try field.required("min", example: "100").bytes(in: Limits.valueBytes)
        let allowed = low...Limits.valueBytes.upperBound
        return try low...field.required("max", example: "1KiB").bytes(in: allowed)
    }

    private static func distribution(_ field: YAMLField) throws(CLIError) -> Distribution {
        let type = try field.isMapping ? field.required("type", example: "zipfian") : field
        let name = try type.choice(among: ["uniform", "sequential", "zipfian", "hotspot"])
        let parameters = ["zipfian": ["exponent"], "hotspot": ["hot", "traffic"]]
        if field.isMapping { try field.expectFields(["type"] + parameters[name, default: []]) }
        switch name {
        case "zipfian":
            return .zipfian(exponent: try field["exponent"]?.number(in: 0.01...3) ?? 0.99)
        case "hotspot":
            return .hotspot(
                items: try field["hot"]?.fraction() ?? 0.2,
                operations: try field["traffic"]?.fraction() ?? 0.8
            )
        case "sequential": return .sequential
        default: return .uniform
        }
    }
}
