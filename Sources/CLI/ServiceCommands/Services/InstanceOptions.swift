import ArgumentParser
import MartletHost
import MartletServiceModel

/// The arguments that describe an instance to register.
struct InstanceOptions: ParsableArguments {
    @Argument(help: "The service's name: 1 to 63 characters of a-z, 0-9 and -.")
    var service: String

    @Option(help: ArgumentHelp("Where clients reach the instance.", valueName: "host:port"))
    var address: String

    @Option(help: "The instance's ID. (default: made of the address)")
    var id: String?

    @Option(help: "The instance's availability zone.")
    var zone: String?

    @Option(help: "The instance's relative share of the traffic, from 1 to 10000.")
    var weight = ServiceInstance.defaultWeight

    @Option(
        help: ArgumentHelp(
            "A label, such as version=v2; \\, is a comma in a value. Repeatable.",
            valueName: "name=value"
        )
    )
    var label: [String] = []

    @Option(
        help: ArgumentHelp(
            "How long the instance stays listed without a heartbeat, from 2s to 1h.",
            valueName: "duration"
        )
    )
    var ttl = "\(InstanceRegistration.defaultTTLSeconds)s"

    @Flag(help: "List the instance, but send it no traffic until 'martlet service resume'.")
    var draining = false

    func instance() throws(CLIError) -> ServiceInstance {
        let address = try Address.parse(address, option: "--address")
        var labels: [String: String] = [:]
        // No argument contains NUL, so it can stand for an escaped comma.
        let pairs = label.flatMap { $0.replacing("\\,", with: "\0").split(separator: ",") }
        for text in pairs.map({ String($0).replacing("\0", with: ",") }) {
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                .map(String.init)
            guard parts.count == 2, labels.updateValue(parts[1], forKey: parts[0]) == nil else {
                throw CLIError(
                    failure: "invalid value '\(text)' for --label",
                    cause:
                        "expected NAME=VALUE, with each name once and \\, for a comma in a value",
                    fix: "--label version=v2"
                )
            }
        }
        return ServiceInstance(
            id: id,
            address: address.host,
            port: address.port,
            zone: zone ?? "",
            weight: weight,
            labels: labels,
            draining: draining
        )
    }

    func timeToLive() throws(CLIError) -> Duration {
        let least = InstanceRegistration.ttlSeconds.lowerBound
        return try Self.duration(ttl, for: "--ttl", atLeast: "\(least)s")
    }

    /// Reads a duration of up to an hour; a bare number is in seconds.
    static func duration(
        _ text: String,
        for flag: String,
        atLeast least: String
    ) throws(CLIError) -> Duration {
        let range = (Interval.nanoseconds(in: least) ?? 0)...3_600_000_000_000
        guard
            let nanoseconds = Interval.nanoseconds(in: text)
                ?? Interval.nanoseconds(in: text + "s"),
            range.contains(nanoseconds)
        else {
            throw CLIError(
                failure: "invalid value '\(text)' for \(flag)",
                cause: "expected a duration from \(least) to 1h",
                fix: "\(flag) 5s"
            )
        }
        return .nanoseconds(nanoseconds)
    }
}
