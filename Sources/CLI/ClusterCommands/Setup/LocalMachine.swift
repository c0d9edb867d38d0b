import Glibc
import MartletCLISupport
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

    /// Warns if the advertised host is not this machine's, which is right behind NAT or with split DNS.
    ///
    /// A neighbour's address is refused, unless another of the hosts shows that it is meant to forward.
    static func check(hosts: [String]) async throws(CLIError) {
        guard let host = hosts.first else { return }
        let advice = "go on only if other machines reach this one by it"
        guard let address = resolve(host) else {
            return Output.warn("--host \(host) does not resolve here; \(advice)")
        }
        if await isOwn(address) { return }
        let finding =
            "--host \(host)\(address == host ? "" : " (\(address))") is not an address of this "
            + "machine, which has \(addresses.isEmpty ? "none" : addresses.joined(separator: ", "))"
        guard let own = ownAddress(inSubnetOf: address), !hosts.contains(own) else {
            return Output.warn("\(finding); \(advice)")
        }
        throw CLIError(
            failure: finding,
            cause: "it is in the same subnet, so it is probably mistyped; nothing was changed",
            fix: "correct it; if it forwards to this machine, add --host \(own) after it"
        )
    }

    private static func resolve(_ host: String) -> String? {
        (try? SocketAddress.makeAddressResolvingHost(host, port: 0))?.ipAddress
    }

    private static func isOwn(_ address: String) async -> Bool {
        await bindingError(host: address, port: 0) != EADDRNOTAVAIL
    }

    /// For IPv4 only.
    private static func ownAddress(inSubnetOf address: String) -> String? {
        func bits(_ text: String?) -> UInt32? {
            let octets = text?.split(separator: ".").compactMap { UInt8($0) } ?? []
            return octets.count == 4 ? octets.reduce(0) { $0 << 8 | UInt32($1) } : nil
        }
        return ((try? System.enumerateDevices()) ?? []).first { device in
            guard let other = bits(address), let own = bits(device.address?.ipAddress),
                let mask = bits(device.netmask?.ipAddress)
            else { return false }
            return (own ^ other) & mask == 0
        }?.address?.ipAddress
    }

    /// Whether another program listens at the address.
    static func isTaken(_ address: Address) async -> Bool {
        await bindingError(host: address.host, port: address.port) == EADDRINUSE
    }

    private static func bindingError(host: String, port: Int) async -> CInt? {
        do {
            try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .bind(host: host, port: port).get().close()
            return nil
        } catch {
            return (error as? IOError)?.errnoCode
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
