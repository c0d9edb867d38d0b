public import MartletController
internal import MartletKafkaWire

extension ClusterSetting {
    /// The settings that steer the Kafka front and the coordinators.
    static let ofBroker =
        BrokerLimit.all.map(\.setting) + [
            topicDeletion, cleaner, mechanisms, addressLimits, principalRules, userNamePrefixes,
        ]

    fileprivate static let topicDeletion = ClusterSetting(
        name: "delete.topic.enable",
        kind: .boolean,
        defaultValue: "true",
        documentation: "Whether topics can be deleted.",
        rule: oneOf("false", "true")
    )

    fileprivate static let cleaner = ClusterSetting(
        name: "log.cleaner.enable",
        kind: .boolean,
        defaultValue: "true",
        documentation: "Whether topics with cleanup.policy=compact are compacted.",
        rule: oneOf("false", "true")
    )

    private static let mechanismNames = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]

    fileprivate static let mechanisms = ClusterSetting(
        name: "sasl.enabled.mechanisms",
        kind: .list,
        defaultValue: mechanismNames.joined(separator: ","),
        documentation: "The SASL mechanisms that clients may use.",
        rule: { text in
            let names = text.split(separator: ",").map(String.init)
            if let other = names.first(where: { !mechanismNames.contains($0) }) {
                return "\(other) is not supported: use \(mechanismNames.joined(separator: ", "))"
            }
            return names.contains("SCRAM-SHA-256")
                ? nil : "keep SCRAM-SHA-256, with which the martlet command logs in"
        }
    )

    fileprivate static let addressLimits = ClusterSetting(
        name: "max.connections.per.ip.overrides",
        kind: .list,
        defaultValue: "",
        documentation: "ADDRESS:COUNT pairs that replace max.connections.per.ip.",
        bytesMax: AdminLimits.longClusterSettingBytesMax,
        rule: {
            parseAddressLimits($0) == nil
                ? "expected a list such as 10.0.0.1:200, with IP addresses instead of host names"
                : nil
        }
    )

    fileprivate static let principalRules = ClusterSetting(
        name: ClusterConfigChange.principalRulesSetting,
        kind: .string,
        defaultValue: nil,
        documentation:
            "How the Kafka port derives a user from a certificate's subject. If not set, the user is the "
            + "common name.",
        bytesMax: AdminLimits.longClusterSettingBytesMax,
        rule: { PrincipalMapping.problem(in: $0) }
    )
}

private func parseAddressLimits(_ text: String) -> [HostAddress: Int]? {
    var limits: [HostAddress: Int] = [:]
    for pair in text.split(separator: ",") {
        guard let colon = pair.lastIndex(of: ":"),
            let address = HostAddress(String(pair[..<colon].filter { $0 != "[" && $0 != "]" })),
            let count = UInt32(pair[colon...].dropFirst())
        else { return nil }
        limits[address] = Int(count)
    }
    return limits
}

extension ClusterSettings {
    /// The value that was set, if any; it is within the limit's range.
    public subscript(stored limit: BrokerLimit) -> Int64? {
        let number = stored.first { $0.name == limit.name }.flatMap { Int64($0.value) }
        return number.flatMap { limit.range.contains($0) ? $0 : nil }
    }

    public subscript(limit: BrokerLimit) -> Int64 { self[stored: limit] ?? limit.defaultValue }

    /// Overwrites `field` if the limit was set.
    public func assign<Number: FixedWidthInteger>(
        _ limit: BrokerLimit?,
        to field: inout Number,
        unit: Int64 = 1
    ) {
        if let limit, let value = self[stored: limit] { field = Number(clamping: value * unit) }
    }

    /// The value of a limit that is set in milliseconds.
    public func nanoseconds(_ limit: BrokerLimit) -> UInt64 { UInt64(self[limit]) * 1_000_000 }

    var allowsTopicDeletion: Bool { storedValue(of: .topicDeletion) != "false" }

    public var compactsTopics: Bool { storedValue(of: .cleaner) != "false" }

    public func allows(mechanism name: String) -> Bool {
        storedValue(of: .mechanisms)?.split(separator: ",").contains { $0 == name } ?? true
    }

    public var connectionLimitsByAddress: [HostAddress: Int] {
        storedValue(of: .addressLimits).flatMap(parseAddressLimits) ?? [:]
    }

    /// Nil if certificates log in under their common names.
    public var principalRules: String? { storedValue(of: .principalRules) }

    /// Throws unless each type of group would send its heartbeats within its session timeout.
    ///
    /// `overrides` are one group's own settings.
    public func validateHeartbeats(overrides: [TopicSetting] = []) throws(AdminError) {
        func value(_ name: String) -> Int64 {
            if let own = overrides.last(where: { $0.name == name }) { return Int64(own.value) ?? 0 }
            return GroupDefault.of(groupSetting: name).map { self[$0.value] } ?? 0
        }
        for type in ["consumer", "share"] {
            let (interval, timeout) = (
                "\(type).heartbeat.interval.ms", "\(type).session.timeout.ms"
            )
            guard value(interval) >= value(timeout) else { continue }
            throw AdminError(
                .invalidConfig,
                "\(interval) (\(value(interval))) must be less than \(timeout) (\(value(timeout)))"
            )
        }
    }

    /// Checks the rules that relate the broker settings to each other.
    func validateBrokerLimits() throws(AdminError) {
        var pairs: [(BrokerLimit, BrokerLimit)] = [(.sessionTimeoutMin, .sessionTimeoutMax)]
        for group in GroupDefault.all {
            pairs += [(group.lowest, group.value), (group.value, group.highest)]
        }
        for (lower, upper) in pairs where self[lower] > self[upper] {
            throw AdminError(
                .invalidConfig,
                "\(lower.name) (\(self[lower])) must not exceed \(upper.name) (\(self[upper])): set both"
            )
        }
        // A login that expires at once could not even undo this change.
        if case let lifetime = self[.reauthentication], (1..<1_000).contains(lifetime) {
            throw AdminError.invalid(
                BrokerLimit.reauthentication.name,
                "\(lifetime)",
                "expected 0 or at least 1000"
            )
        }
        try validateHeartbeats()
    }
}
