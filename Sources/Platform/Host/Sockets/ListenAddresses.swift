public import NIOCore

#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// The addresses that one listener binds.
///
/// `localhost` is both loopback addresses whatever the resolver says (RFC 6761, section 6.3), because
/// clients may choose either. Any other host is one address.
public struct ListenAddresses: Sendable {
    private static let loopbacks = [
        (host: "127.0.0.1", wildcard: "0.0.0.0"), (host: "::1", wildcard: "::"),
    ]

    /// Never empty.
    public let hosts: [String]

    /// `localhost` leaves out an address that `others`, the hosts of listeners on the same port, cover.
    public init(host: String, besides others: [String] = []) {
        guard host.lowercased() == "localhost" else {
            hosts = [host]
            return
        }
        let free = Self.loopbacks.filter {
            !others.contains($0.host) && !others.contains($0.wildcard)
        }
        hosts = (free.isEmpty ? Self.loopbacks : free).map(\.host)
    }

    /// Whether binding failed because the machine lacks the address, or its whole family.
    public static func isAbsent(_ error: any Error) -> Bool {
        if error is SocketAddressError || error is SocketAddressError.UnknownHost { return true }
        return [EADDRNOTAVAIL, EAFNOSUPPORT, EPROTONOSUPPORT].contains(
            (error as? IOError)?.errnoCode
        )
    }

    /// Opens a channel on each address that the machine has, and throws if it has none.
    ///
    /// Any other failure closes them all: another program on one of the addresses would get some of
    /// the clients. Port 0 takes one free port for all.
    public func bind(
        port: Int,
        _ open: (SocketAddress) async throws -> any Channel
    ) async throws -> [any Channel] {
        var channels: [any Channel] = []
        for host in hosts {
            do {
                let port = channels.first?.localAddress?.port ?? port
                // The resolver rejects or converts a literal if only loopback has its family.
                let address =
                    try (try? SocketAddress(ipAddress: host, port: port))
                    ?? .makeAddressResolvingHost(host, port: port)
                channels.append(try await open(address))
            } catch {
                if Self.isAbsent(error), !channels.isEmpty || host != hosts.last { continue }
                for channel in channels { _ = try? await channel.close() }
                throw error
            }
        }
        return channels
    }
}
