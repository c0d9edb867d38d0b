/// The names of resources; those that are not a service's contain a slash, which no service name does.
enum ResourceName {
    /// A listener and its routes.
    static let outbound = "martlet/outbound"
    static let inbound = "martlet/inbound"

    /// Envoy's listener for one service, followed by the service's name.
    static let upstreamPrefix = "martlet/upstream/"

    /// A gRPC server's listener, followed by its address.
    static let serverPrefix = "martlet/server/"

    /// The cluster of a sidecar's application.
    static let application = "martlet/application"

    /// The secrets.
    static let identity = "martlet/identity"
    static let trustBundle = "martlet/trust-bundle"

    /// The entry of `certificate_providers` in gRPC's bootstrap file.
    static let certificateProvider = "martlet"

    /// The service that a resource belongs to, if the name is a service's or a cluster's.
    static func service(of name: String) -> String { String(name.prefix { $0 != "|" }) }
}

/// The instances of a service that have some labels, named like `orders|version=v2`.
///
/// The name alone defines the cluster, so a client can keep using one that the policy no longer mentions.
struct Subset: Equatable {
    let service: String
    let labels: [String: String]

    init(of service: String, labels: [String: String]) {
        self.service = service
        self.labels = labels
    }

    init?(clusterName: String) {
        service = ResourceName.service(of: clusterName)
        var labels: [String: String] = [:]
        for pair in clusterName.dropFirst(service.count + 1).split(separator: ",") {
            let parts = pair.split(separator: "=", omittingEmptySubsequences: false)
            guard parts.count == 2 else { return nil }
            labels[String(parts[0])] = Self.unescaped(parts[1])
        }
        self.labels = labels
        guard ClientProfile.isServiceName(service), self.clusterName == clusterName else {
            return nil
        }
    }

    var clusterName: String {
        let pairs = labels.sorted(by: <).map { "\($0.key)=\(Self.escaped($0.value))" }
        return labels.isEmpty ? service : "\(service)|\(pairs.joined(separator: ","))"
    }

    /// Percent-encodes all but letters, digits and `._-`.
    private static func escaped(_ value: String) -> String {
        value.utf8.map { byte -> String in
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9", ".", "_", "-": String(Unicode.Scalar(byte))
            default: (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
            }
        }.joined()
    }

    /// A malformed escape gives a value that is not encoded as `text`.
    private static func unescaped(_ text: Substring) -> String {
        let parts = text.split(separator: "%", omittingEmptySubsequences: false)
        var bytes = Array(parts[0].utf8)
        for part in parts.dropFirst() {
            bytes.append(UInt8(part.prefix(2), radix: 16) ?? 0)
            bytes += part.dropFirst(2).utf8
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
