internal import MartletHost
internal import MartletModel
internal import NIOCore
internal import NIOSSL

/// The host names, IP addresses and members that a certificate is valid for.
struct CertificateNames {
    var hostnames: [String] = []
    var addresses: [SocketAddress] = []
    var members: [NodeID] = []

    /// Whether the certificate covers a host name or an IP literal (RFC 6125, section 6.4).
    func covers(_ host: String) -> Bool {
        // A socket that listens on `::` reports an IPv4 peer with this prefix.
        let unmapped = host.contains(".") ? String(host.trimmingPrefix("::ffff:")) : host
        if let literal = try? SocketAddress(ipAddress: unmapped, port: 0) {
            return addresses.contains(literal)
        }
        return hostnames.contains { Self.matches(host, pattern: $0) }
    }

    /// Whether one of the first host names resolves to the source's IP address, as etcd checks a peer's.
    func resolves(to source: SocketAddress, on loop: any EventLoop) -> EventLoopFuture<Bool> {
        let lookups = hostnames.filter { !$0.contains("*") }.prefix(
            TransportLimits.resolvedNamesMax
        ).map {
            HostLookup(host: $0, port: 0, on: loop).addresses.recover { _ in [] }
        }
        return EventLoopFuture.whenAllSucceed(lookups, on: loop).map { found in
            source.ipAddress.map(CertificateNames(addresses: found.flatMap { $0 }).covers) == true
        }
    }

    /// A wildcard is allowed once, in the first label, and never matches a dot.
    private static func matches(_ host: String, pattern: String) -> Bool {
        let labels = host.lowercased().split(separator: ".")
        let expected = pattern.lowercased().split(separator: ".")
        guard let label = labels.first, let first = expected.first,
            labels.dropFirst() == expected.dropFirst()
        else { return false }
        let parts = first.split(separator: "*", omittingEmptySubsequences: false)
        guard parts.count == 2 else { return label == first }
        return label.count >= first.count && label.hasPrefix(parts[0]) && label.hasSuffix(parts[1])
    }
}

extension CertificateNames {
    /// Reads the subject alternative names or, like NIOSSL's client, the common name if there are none.
    init(_ certificate: NIOSSLCertificate) {
        self.init()
        let names = certificate._subjectAlternativeNames()
        if names.isEmpty {
            hostnames = certificate.subjectName.filter { $0.type == .commonName }
                .compactMap { $0.value }
        }
        for name in names where name.nameType == .dnsName {
            hostnames.append(String(decoding: name.contents, as: UTF8.self))
        }
        for name in names where name.nameType == .uri {
            let uri = String(decoding: name.contents, as: UTF8.self)
            guard uri.hasPrefix(PeerTLS.uriPrefix),
                let number = UInt64(uri.dropFirst(PeerTLS.uriPrefix.count), radix: 16)
            else { continue }
            members.append(NodeID(number))
        }
        addresses = names.filter { $0.nameType == .ipAddress }.compactMap {
            try? SocketAddress(packedIPAddress: ByteBuffer(bytes: $0.contents), port: 0)
        }
    }
}
