import MartletNodeSettings
import MartletServiceModel

/// Reads a service's policy from YAML or JSON; the server checks the values.
enum PolicyFile {
    /// Reads a file, or standard input for `-`.
    static func read(_ path: String) throws(CLIError) -> ServicePolicy {
        let text = try TextFile.read(path == "-" ? "/dev/stdin" : path)
        return try parse(text, file: path == "-" ? "standard input" : path)
    }

    static func parse(_ text: String, file: String) throws(CLIError) -> ServicePolicy {
        let root = try YAMLField.document(text, file: file)
        try root.expectFields([
            "dns", "protocol", "split", "routes", "timeout_ms", "retries", "outlier_ejection",
            "mtls",
        ])
        var policy = ServicePolicy()
        policy.dns = try root["dns"]?.flag() ?? false
        let protocols = ServicePolicy.ApplicationProtocol.allCases
        let name = try root["protocol"]?.choice(among: protocols.map(\.rawValue))
        policy.protocol = protocols.first { $0.rawValue == name } ?? policy.protocol
        policy.split = try root["split"]?.items().map(destination) ?? []
        policy.routes = try root["routes"]?.items().map(route) ?? []
        policy.timeoutMs = try root["timeout_ms"].map(milliseconds)
        policy.retries = try root["retries"].map(retries)
        policy.outlierEjection = try root["outlier_ejection"].map(ejection)
        if let mtls = root["mtls"] {
            guard mtls.isMapping else {
                throw mtls.invalid(
                    "expected the callers that mutual TLS admits",
                    fix: "write 'mtls: {}' for all services, or 'mtls: {allowed_callers: [web]}'"
                )
            }
            try mtls.expectFields(["allowed_callers"])
            policy.mtls = .init(allowedCallers: try mtls["allowed_callers"]?.items().map(word))
        }
        return policy
    }

    private static func destination(
        _ field: YAMLField
    ) throws(CLIError) -> ServicePolicy.Destination {
        try field.expectFields(["labels", "weight"])
        return try .init(
            labels: pairs(field.required("labels", example: "{version: v2}")),
            weight: number(field.required("weight", example: "10"))
        )
    }

    private static func route(_ field: YAMLField) throws(CLIError) -> ServicePolicy.Route {
        try field.expectFields(["path_prefix", "headers", "split", "timeout_ms", "retries"])
        return try .init(
            pathPrefix: field["path_prefix"].map(word),
            headers: field["headers"].map(pairs),
            split: field["split"]?.items().map(destination),
            timeoutMs: field["timeout_ms"].map(milliseconds),
            retries: field["retries"].map(retries)
        )
    }

    private static func retries(_ field: YAMLField) throws(CLIError) -> ServicePolicy.Retries {
        try field.expectFields(["attempts", "on", "per_try_timeout_ms", "backoff_ms"])
        return try .init(
            attempts: number(field.required("attempts", example: "2")),
            on: field.required("on", example: "[connect-failure]").items().map(word),
            perTryTimeoutMs: field["per_try_timeout_ms"].map(milliseconds),
            backoffMs: field["backoff_ms"].map(milliseconds)
        )
    }

    private static func ejection(
        _ field: YAMLField
    ) throws(CLIError) -> ServicePolicy.OutlierEjection {
        try field.expectFields([
            "consecutive_errors", "failure_percent", "minimum_requests", "interval_ms",
            "ejection_ms", "max_ejected_percent",
        ])
        return try .init(
            consecutiveErrors: field["consecutive_errors"].map(number),
            failurePercent: field["failure_percent"].map(number),
            minimumRequests: field["minimum_requests"].map(number),
            intervalMs: field["interval_ms"].map(milliseconds),
            ejectionMs: field["ejection_ms"].map(milliseconds),
            maxEjectedPercent: field["max_ejected_percent"].map(number)
        )
    }

    private static func pairs(_ field: YAMLField) throws(CLIError) -> [String: String] {
        var pairs: [String: String] = [:]
        for (name, value) in try field.entries() { pairs[name] = try value.text() }
        return pairs
    }

    private static func word(_ field: YAMLField) throws(CLIError) -> String { try field.text() }

    /// A number of milliseconds, or a duration such as `5s`.
    private static func milliseconds(_ field: YAMLField) throws(CLIError) -> Int {
        let count = try Interval.count(of: .milliseconds, in: field.text()) ?? (try? number(field))
        guard let count, (0...Int(Int32.max)).contains(count) else {
            throw field.invalid(
                "expected 0 to \(Int32.max) whole milliseconds",
                fix: "write a number or a duration, such as 1500 or 5s"
            )
        }
        return count
    }

    private static func number(_ field: YAMLField) throws(CLIError) -> Int {
        try field.integer(in: 0...Int(Int32.max))
    }
}
