import Glibc
import MartletHost
import MartletPKI
import NIOCore
import NIOPosix

/// The names, addresses and ports of the machine that becomes a node.
enum LocalMachine {
    static var hostName: String {
        var name = [CChar](repeating: 0, count: 256)
        gethostname(&name, name.count - 1)
        return String(decoding: name.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    /// The hosts at which the node is reached, of which the first is advertised.
    ///
    /// By default that is an address, because other machines may not resolve this one's name. It is the one
    /// from which `member` is reached, if there is one.
    static func hosts(given: [String], facing member: Address?) async throws(CLIError) -> [String] {
        if let invalid = given.first(where: { !CertificateAuthority.isValidHost($0) }) {
            throw CLIError(
                failure: "invalid --host '\(invalid)'",
                cause: "expected a host name or an IP address that others can dial, without a port",
                fix: "--host n1.example.org"
            )
        }
        guard given.isEmpty else { return given }
        var found = addresses
        if let member, let source = await source(facing: member) {
            found = [source] + found.filter { $0 != source }
        }
        guard !found.isEmpty else {
            throw CLIError(
                failure: "this machine has no network address",
                cause: "only loopback is configured",
                fix: "give its address with --host; for a cluster on this machine, --host 127.0.0.1"
            )
        }
        return found
            + Set([hostName, canonicalName]).filter(CertificateAuthority.isValidHost).sorted()
    }

    /// Whether another program listens at the address.
    static func isTaken(_ address: Address) async -> Bool {
        do {
            try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .bind(host: address.host, port: address.port).get().close()
            return false
        } catch {
            return (error as? IOError)?.errnoCode == EADDRINUSE
        }
    }

    /// IPv4 first, and neither loopback nor link-local ones.
    private static var addresses: [String] {
        let all = ((try? System.enumerateDevices()) ?? []).compactMap { $0.address?.ipAddress }
        let usable = all.filter { !Address(host: $0, port: 1).isLoopback }
            .filter { !$0.hasPrefix("fe80:") && !$0.hasPrefix("169.254.") }
        return usable.filter { !$0.contains(":") } + usable.filter { $0.contains(":") }
    }

    /// Connecting a UDP socket selects the route, and sends nothing.
    private static func source(facing member: Address) async -> String? {
        let bootstrap = DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
        guard let channel = try? await bootstrap.connect(host: member.host, port: member.port).get()
        else { return nil }
        defer { channel.close(promise: nil) }
        return channel.localAddress?.ipAddress
    }

    /// The fully qualified name, if the resolver knows one.
    private static var canonicalName: String {
        gethostbyname(hostName)?.pointee.h_name.map { String(cString: $0) } ?? hostName
    }
}
