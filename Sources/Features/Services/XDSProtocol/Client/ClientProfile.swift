internal import MartletController

/// What a client is and which listeners it wants, as its node metadata says.
///
/// It shapes only that client's own configuration. The server checks ``service`` against the ACLs.
public struct ClientProfile: Sendable, Equatable {
    public enum Kind: String, Sendable, CaseIterable {
        case envoy, grpc
    }

    /// A metadata key without its prefix, which is also the flag of `martlet service bootstrap`.
    public enum Key: String, Sendable, CaseIterable {
        case service, outbound, upstream, inbound, application
        case preferZone = "prefer-zone"

        var metadataName: String { "martlet.\(rawValue)" }
    }

    /// A setting that is invalid.
    public struct Problem: Error, Equatable {
        public let key: Key
        public let reason: String
    }

    /// Where a sidecar accepts its service's traffic, and where it forwards it.
    struct Sidecar: Equatable {
        var inbound: SocketEndpoint
        var application: SocketEndpoint
    }

    public let kind: Kind
    let settings: [Key: String]

    /// The service whose identity the client has; without one it cannot use mutual TLS.
    public private(set) var service: String?

    /// The listener that routes HTTP requests to the service in their `Host` header.
    private(set) var outbound: SocketEndpoint?

    /// Listeners for one service each, by its name.
    private(set) var upstreams: [String: SocketEndpoint] = [:]
    private(set) var sidecar: Sidecar?

    /// The zone whose instances get all requests for as long as they are available.
    var preferredZone: String? { settings[.preferZone] }

    public init(_ kind: Kind, _ settings: [Key: String]) throws(Problem) {
        self.kind = kind
        self.settings = settings
        if let name = settings[.service] { service = try Self.serviceName(name, .service) }
        let proxyKeys: [Key] = [.outbound, .upstream, .inbound, .application]
        if kind == .grpc, let key = proxyKeys.first(where: { settings[$0] != nil }) {
            throw Problem(key: key, reason: "it applies only to Envoy")
        }
        outbound = try endpoint(.outbound)
        try readUpstreams()
        try readSidecar()
        let listeners = [outbound, sidecar?.inbound].compactMap(\.self) + upstreams.values
        let addresses = listeners + [sidecar?.application].compactMap(\.self)
        guard Set(addresses).count == addresses.count else {
            throw Problem(
                key: upstreams.isEmpty ? .inbound : .upstream,
                reason: "each listener and the application need an address of their own"
            )
        }
    }

    /// Whether the client asked for listeners, none of which reaches every service.
    var isLimitedToUpstreams: Bool { outbound == nil && (sidecar != nil || !upstreams.isEmpty) }

    private mutating func readUpstreams() throws(Problem) {
        for item in settings[.upstream]?.split(separator: ",") ?? [] {
            let parts = item.split(separator: "=", maxSplits: 1)
            guard parts.count == 2, let endpoint = SocketEndpoint(parts[1]) else {
                throw Problem(key: .upstream, reason: "expected SERVICE=IP:PORT, not '\(item)'")
            }
            let name = try Self.serviceName(String(parts[0]), .upstream)
            guard upstreams.updateValue(endpoint, forKey: name) == nil else {
                throw Problem(key: .upstream, reason: "\(name) is listed twice")
            }
            guard upstreams.count <= XDSLimits.upstreamsMax else {
                throw Problem(
                    key: .upstream,
                    reason: "at most \(XDSLimits.upstreamsMax) are allowed"
                )
            }
        }
    }

    private mutating func readSidecar() throws(Problem) {
        let (inbound, application) = (try endpoint(.inbound), try endpoint(.application))
        guard inbound != nil || application != nil else { return }
        guard let inbound, let application, service != nil else {
            throw Problem(
                key: inbound == nil ? .application : .inbound,
                reason: "a sidecar needs service, inbound and application together"
            )
        }
        sidecar = Sidecar(inbound: inbound, application: application)
    }

    private func endpoint(_ key: Key) throws(Problem) -> SocketEndpoint? {
        guard let text = settings[key] else { return nil }
        guard let endpoint = SocketEndpoint(text) else {
            throw Problem(key: key, reason: "expected IP:PORT, not '\(text)'")
        }
        return endpoint
    }

    private static func serviceName(_ name: String, _ key: Key) throws(Problem) -> String {
        guard isServiceName(name) else {
            throw Problem(
                key: key,
                reason: "a service's name has \(TenantName.rule), unlike '\(name)'"
            )
        }
        return name
    }

    /// Service names are DNS labels, like the names of keyspaces.
    public static func isServiceName(_ name: String) -> Bool { KeyspaceName.isSound(name) }
}
