internal import MartletModel

/// One process that serves a service.
public struct ServiceInstance: Sendable, Hashable, Codable {
    /// The weight of an instance that does not set one.
    public static let defaultWeight = 100

    /// The instance's name within its service: 1 to 63 characters from a-z, 0-9 and `-`.
    public var id: String

    /// An IPv4 or IPv6 address, or a host name.
    public var address: String

    /// The port, from 1 to 65,535.
    public var port: Int

    /// The availability zone; empty if there is none.
    public var zone: String

    /// The instance's share of the traffic relative to the other instances, from 1 to 10,000.
    public var weight: Int

    /// Labels by which a policy selects instances, such as `version`.
    public var labels: [String: String]

    /// Whether the instance should get no new traffic.
    public var draining: Bool

    /// Creates an instance.
    ///
    /// - Parameters:
    ///   - id: Its name within the service; by default one made of the address and port.
    ///   - address: An IPv4 or IPv6 address, or a host name.
    ///   - port: The port.
    ///   - zone: The availability zone.
    ///   - weight: Its relative share of the traffic.
    ///   - labels: Labels such as `version`.
    ///   - draining: Whether it should get no new traffic.
    public init(
        id: String? = nil,
        address: String,
        port: Int,
        zone: String = "",
        weight: Int = defaultWeight,
        labels: [String: String] = [:],
        draining: Bool = false
    ) {
        self.id = id ?? Self.defaultID(address.lowercased(), port)
        self.address = address
        self.port = port
        self.zone = zone
        self.weight = weight
        self.labels = labels
        self.draining = draining
    }

    private static func defaultID(_ address: String, _ port: Int) -> String {
        let host = String(address.map { ".:_".contains($0) ? "-" : $0 })
        // A name cannot start with a hyphen, and `0::1` is the same address as `::1`.
        let stem = (host.first == "-" ? "0" : "") + host
        guard stem.count > 57 || address.contains(where: { "-_".contains($0) }) else {
            return "\(stem)-\(port)"
        }
        // The hash tells a-b.c from a.b-c, and names that differ only after the cut.
        return "\(stem.prefix(43))-\(String(FNV1a.hash(of: ByteSlice(address)), radix: 36))-\(port)"
    }

    /// The address and port, such as `10.0.0.7:8080` or `[fd00::7]:8080`.
    public var hostAndPort: String {
        address.contains(":") ? "[\(address)]:\(port)" : "\(address):\(port)"
    }

    /// Returns whether the instance has all of these labels with these values.
    ///
    /// - Parameter selector: The labels; an empty selector matches every instance.
    /// - Returns: True if all of them match.
    public func matches(_ selector: [String: String]) -> Bool {
        selector.allSatisfy { labels[$0.key] == $0.value }
    }
}
