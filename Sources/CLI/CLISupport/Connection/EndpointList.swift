package import ArgumentParser
package import MartletClientCore
package import MartletHost

/// The ports that commands connect to.
package enum Service: String, CaseIterable {
    case etcd
    case kafka = "Kafka"
    case http = "HTTP"
    case redis = "Redis"

    package var defaultPort: Int {
        switch self {
        case .etcd: 2379
        case .kafka: 9092
        case .http: 8080
        case .redis: 6379
        }
    }

    /// Where a command looks for this host's node, which tells its Redis port, since 6379 may be a Redis's.
    var localEndpoint: String { "127.0.0.1:\((self == .redis ? Self.etcd : self).defaultPort)" }

    /// The `protocol` of a node's `--listener`.
    var listenerProtocol: String { self == .redis ? "resp" : rawValue.lowercased() }

    /// Nil for Redis, which logs a probe in another protocol as an attack.
    var probed: EndpointProbe.Service? {
        switch self {
        case .etcd: .etcd
        case .kafka: .kafka
        case .http: .http
        case .redis: nil
        }
    }

    /// The help of `--endpoints` in the commands that use this port.
    package var endpointsHelp: ArgumentHelp {
        ArgumentHelp(
            "Any client addresses of the nodes, tried in order. Repeatable. (default: "
                + "MARTLET_ENDPOINTS, the context's, or \(localEndpoint))",
            valueName: "host:port,..."
        )
    }

    /// The Redis port has no field of its own: it is found from any address.
    package var contextField: Context.Field {
        switch self {
        case .etcd: .etcdEndpoints
        case .kafka: .kafkaEndpoints
        case .http: .httpEndpoints
        case .redis: .endpoints
        }
    }
}

/// Comma-separated `HOST:PORT` addresses or HTTP URLs.
package enum EndpointList {
    package static func split(_ text: String) -> [String] {
        text.split { $0 == "," || $0.isWhitespace }.map(String.init)
    }

    package static func parse(
        _ text: String,
        of service: Service,
        option: String,
        hasTLS: Bool
    ) throws(CLIError) -> [Endpoint] {
        // This comes before the split, because a password may contain a separator.
        guard !text.contains("@") else { throw Address.hasCredentials(in: option) }
        var endpoints: [Endpoint] = []
        for part in split(text).isEmpty ? [text] : split(text) {
            let plain = try Address.hostAndPort(part[...], byTLS: hasTLS)
            guard !plain.contains("/"), let address = Address(plain) else {
                let rest = part.firstRange(of: "://").map { String(part[$0.upperBound...]) } ?? part
                let example = [rest, "\(rest):\(service.defaultPort)"].compactMap { Address($0) }
                throw CLIError(
                    failure: "'\(plain.prefix { $0 != "?" })' is not an address",
                    cause: "\(option) takes HOST:PORT,... with ports from 1 to 65535",
                    fix: "\(option) \(example.first?.description ?? "HOST:\(service.defaultPort)")"
                )
            }
            endpoints.append(Endpoint(host: address.host, port: address.port))
        }
        return endpoints
    }
}
