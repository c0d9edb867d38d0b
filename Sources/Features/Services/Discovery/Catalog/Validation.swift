internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletServiceModel

/// The rules for instances and policies, which keep them usable in DNS, Prometheus and xDS.
///
/// Errors name the field as the API's JSON does.
enum Validation {
    private static let valueRule = "1 to 63 characters from A-Z, a-z, 0-9 and . _ -"

    /// Checks the name of a service or the ID of an instance, each of which is a DNS label.
    static func checkName(_ name: String, _ field: String) throws(APIError) {
        try require(KeyspaceName.isSound(name), field, "have " + TenantName.rule)
    }

    static func checkValue(_ text: String, _ field: String) throws(APIError) {
        try require(isSimple(text), field, "have " + valueRule)
    }

    static func check(_ number: Int?, in range: ClosedRange<Int>, _ field: String) throws(APIError)
    {
        let rule = "be from \(range.lowerBound) to \(range.upperBound)"
        try require(number.map(range.contains) ?? true, field, rule)
    }

    /// Returns the instance with its address in canonical form.
    static func validated(_ given: ServiceInstance) throws(APIError) -> ServiceInstance {
        let address = try canonical(address: given.address)
        try check(given.port, in: 1...65_535, "port")
        try checkName(given.id, "the instance ID")
        try check(given.weight, in: 1...DiscoveryLimits.weightMax, "weight")
        if !given.zone.isEmpty { try checkValue(given.zone, "zone") }
        try check(labels: given.labels, "labels")
        var instance = given
        instance.address = address
        return instance
    }

    private static func canonical(address given: String) throws(APIError) -> String {
        if let address = IPAddress(given) {
            let rule = "be one that clients can connect to, not \(address.text)"
            try require(!address.isUnspecified, "address", rule)
            return address.text
        }
        let name = given.hasSuffix(".") ? given.dropLast() : given[...]
        let labels = name.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        let last = labels.last?.lowercased() ?? ""
        // Resolvers read names such as 10.7 and 0x7f as IPv4 addresses.
        let isNumeric = last.allSatisfy(\.isNumber) || last.hasPrefix("0x")
        let isValid = labels.allSatisfy { isSimple($0) && !$0.hasPrefix("-") && !$0.hasSuffix("-") }
        try require(
            isValid && !isNumeric && name.utf8.count <= DiscoveryLimits.hostNameBytesMax,
            "address",
            "be an IP address or a host name, without a port"
        )
        return given.lowercased()
    }

    static func check(_ policy: ServicePolicy) throws(APIError) {
        try require(
            policy.protocol != .tcp
                || policy.routes.isEmpty && policy.timeoutMs == nil && policy.retries == nil,
            "a policy with the protocol tcp",
            "have no routes, timeout_ms or retries"
        )
        if !policy.split.isEmpty { try check(policy.split, "split") }
        try check(count: policy.routes.count, atMost: DiscoveryLimits.routesMax, "routes")
        for (index, route) in policy.routes.enumerated() { try check(route, "routes.\(index)") }
        try check(milliseconds: policy.timeoutMs, "timeout_ms")
        if let retries = policy.retries { try check(retries, "retries") }
        if let ejection = policy.outlierEjection { try check(ejection, "outlier_ejection") }
        let callers = policy.mtls?.allowedCallers ?? []
        try check(count: callers.count, atMost: DiscoveryLimits.callersMax, "mtls.allowed_callers")
        for (index, caller) in callers.enumerated() {
            try checkName(caller, "mtls.allowed_callers.\(index)")
        }
    }

    /// A label's name is also valid in Prometheus.
    private static func check(labels: [String: String], _ field: String) throws(APIError) {
        try check(count: labels.count, atMost: DiscoveryLimits.labelsMax, field)
        for (name, value) in labels.sorted(by: <) {
            let isValid = name.allSatisfy {
                $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "_")
            }
            try require(
                isValid && name.first?.isLetter == true && name.count <= 63,
                "each name in \(field)",
                "have 1 to 63 characters from a-z, 0-9 and _, and start with a letter"
            )
            let hasControls = value.unicodeScalars.map(\.properties).contains {
                $0.generalCategory == .control || $0.isBidiControl
            }
            try require(
                !hasControls && value.utf8.count <= DiscoveryLimits.labelValueBytesMax,
                "\(field).\(name)",
                "have at most \(DiscoveryLimits.labelValueBytesMax) bytes and no control characters"
            )
        }
    }

    private static func check(
        _ split: [ServicePolicy.Destination],
        _ field: String
    ) throws(APIError) {
        try check(count: split.count, atMost: DiscoveryLimits.destinationsMax, field)
        for (index, destination) in split.enumerated() {
            try check(labels: destination.labels, "\(field).\(index).labels")
            try check(
                destination.weight,
                in: 0...DiscoveryLimits.weightMax,
                "\(field).\(index).weight"
            )
        }
        try require(split.contains { $0.weight > 0 }, field, "have a weight above 0")
        let isDistinct = Set(split.map(\.labels)).count == split.count
        try require(isDistinct, field, "have different labels in each entry")
    }

    private static func check(_ route: ServicePolicy.Route, _ field: String) throws(APIError) {
        let headers = route.headers ?? [:]
        try require(
            route.pathPrefix != nil || !headers.isEmpty,
            field,
            "have path_prefix or headers"
        )
        let printable = "1 to \(DiscoveryLimits.matchBytesMax) printable ASCII characters"
        if let prefix = route.pathPrefix {
            try require(
                isPrintable(prefix) && prefix.hasPrefix("/") && !prefix.contains(" "),
                "\(field).path_prefix",
                "start with / and have \(printable) without spaces"
            )
        }
        try check(count: headers.count, atMost: DiscoveryLimits.headersMax, "\(field).headers")
        for (name, value) in headers.sorted(by: <) {
            let isToken = name.allSatisfy { $0.isLowercase || $0.isNumber || "._-".contains($0) }
            try require(
                isPrintable(name) && isToken,
                "each name in \(field).headers",
                "be a header name in lower case"
            )
            try require(isPrintable(value), "\(field).headers.\(name)", "have \(printable)")
        }
        if let split = route.split { try check(split, "\(field).split") }
        try check(milliseconds: route.timeoutMs, "\(field).timeout_ms")
        if let retries = route.retries { try check(retries, "\(field).retries") }
    }

    private static func check(_ retries: ServicePolicy.Retries, _ field: String) throws(APIError) {
        let known = ServicePolicy.Retries.conditions
        try check(retries.attempts, in: 1...DiscoveryLimits.retriesMax, "\(field).attempts")
        try require(
            !retries.on.isEmpty && Set(retries.on).intersection(known).count == retries.on.count,
            "\(field).on",
            "list one or more of \(known.joined(separator: ", ")), each once"
        )
        try check(milliseconds: retries.perTryTimeoutMs, "\(field).per_try_timeout_ms")
        try check(milliseconds: retries.backoffMs, "\(field).backoff_ms")
    }

    private static func check(
        _ rules: ServicePolicy.OutlierEjection,
        _ field: String
    ) throws(APIError) {
        try check(rules.consecutiveErrors, in: 1...1_000, "\(field).consecutive_errors")
        try check(rules.failurePercent, in: 1...100, "\(field).failure_percent")
        try check(rules.minimumRequests, in: 1...1_000_000, "\(field).minimum_requests")
        try check(milliseconds: rules.intervalMs, "\(field).interval_ms")
        try check(milliseconds: rules.ejectionMs, "\(field).ejection_ms")
        try check(rules.maxEjectedPercent, in: 1...100, "\(field).max_ejected_percent")
    }

    private static func check(milliseconds: Int?, _ field: String) throws(APIError) {
        try check(milliseconds, in: 1...DiscoveryLimits.millisecondsMax, field)
    }

    private static func check(count: Int, atMost limit: Int, _ field: String) throws(APIError) {
        try require(count <= limit, field, "have at most \(limit) entries")
    }

    private static func isSimple(_ text: String) -> Bool {
        (1...63).contains(text.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }

    private static func isPrintable(_ text: String) -> Bool {
        (1...DiscoveryLimits.matchBytesMax).contains(text.utf8.count)
            && text.utf8.allSatisfy { (0x20..<0x7f).contains($0) }
    }

    private static func require(_ holds: Bool, _ field: String, _ rule: String) throws(APIError) {
        if !holds { throw invalid(field, rule) }
    }

    private static func invalid(_ field: String, _ rule: String) -> APIError {
        APIError(.invalidRequest, "\(field) must \(rule)")
    }
}
