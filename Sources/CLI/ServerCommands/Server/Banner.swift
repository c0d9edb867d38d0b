import MartletNode
import MartletNodeSettings

/// The summary that `martlet start` prints once the node listens.
struct Banner: CustomStringConvertible {
    let node: NodeConfiguration

    /// A program that was started by a relative path, as `make run` does, may not be on `PATH`.
    private let program =
        CommandLine.arguments.first.flatMap { $0.hasPrefix("/") ? nil : $0 } ?? "martlet"

    var description: String {
        let title = "Martlet \(Version.number)  node \(node.name)  data \(node.dataDirectory)"
        let notes = [Version.buildNotice.map { "Note: \($0)." }, console].compactMap { $0 }
        return (["\(title)  (\(membership))"] + table + notes + suggestions).joined(separator: "\n")
    }

    /// Prefers a listener at which a browser can log in from another machine.
    private var console: String? {
        let all = node.listeners(of: .http)
        let secure = all.first { $0.tls != nil && $0.tls?.clientAuthority == nil }
        guard node.adminAPI.mode != .off, let http = secure ?? all.first else { return nil }
        let address = secure?.advertised ?? local(http)
        let line = "Web console: \(http.tls == nil ? "http" : "https")://\(address)/"
        guard secure == nil, node.listeners.contains(where: { $0.tls != nil }) else { return line }
        return line + "\nFor password logins from other machines, add: "
            + "--listener protocol=http,address=HOST:PORT,tls=on,auth=none"
    }

    private var membership: String {
        if !node.foundsAlone, node.admission != nil { return "joined a cluster" }
        let count = node.firstPeers.count + 1
        return count == 1 ? "single node" : Count.of(count, "node")
    }

    private var table: [String] {
        var rows = node.listeners.map { listener in
            [
                title(of: listener), "\(listener.address)", security(of: listener),
                note(on: listener),
            ]
        }
        if let peer = node.peer {
            let advertised = node.peerAdvertised.flatMap {
                $0 == peer ? nil : "advertised as \($0)"
            }
            let tls = node.peerTLS?.authority == nil ? "TLS, unverified" : "mutual TLS"
            let security = node.peerTLS == nil ? "plain text" : tls + fallback
            rows.append(["Peers", "\(peer)", security, advertised ?? ""])
        }
        let widths = (0..<4).map { column in rows.map { $0[column].count }.max() ?? 0 }
        return rows.map { row in
            var line = ""
            for (cell, width) in zip(row, widths) {
                line += "  " + cell + String(repeating: " ", count: width - cell.count)
            }
            while line.last == " " { line.removeLast() }
            return line
        }
    }

    private var fallback: String { node.allowsPlaintext ? " or plain text" : "" }

    private func title(of listener: ListenerConfiguration) -> String {
        let service =
            switch listener.service {
            case .etcd: "etcd v3 API"
            case .kafka: "Kafka API"
            case .http: "HTTP"
            case .resp: "Redis API"
            case .dns: "DNS"
            case .xds: "xDS"
            }
        let isNamed = !listener.name.hasPrefix(ListenerConfiguration.defaultName)
        return isNamed ? "\(service) (\(listener.name))" : service
    }

    private func security(of listener: ListenerConfiguration) -> String {
        var parts = [listener.tls == nil ? "plain text" : "TLS" + fallback]
        if listener.tls?.clientAuthority != nil { parts.append("client certificate") }
        if listener.requiresPassword {
            parts.append(listener.service == .kafka ? "SASL password" : "password")
        }
        let takesTokens =
            listener.service != .http && listener.service != .dns
            && (listener.tls != nil || listener.address.isLoopback)
        if node.oidc != nil, takesTokens { parts.append("OIDC token") }
        return parts.joined(separator: ", ")
    }

    private func note(on listener: ListenerConfiguration) -> String {
        if listener.service == .http {
            let probes = "/livez /readyz /health /version /metrics"
            return node.adminAPI.mode == .off ? probes : "console at /, /api/v1 " + probes
        }
        let addresses = node.advertised(by: listener)
        guard !addresses.isEmpty, addresses != [listener.address] else { return "" }
        return "advertised as " + addresses.map(\.description).joined(separator: ", ")
    }

    /// Commands for this host.
    ///
    /// The node does not know which CA signed its certificate, so a command that needs no files is
    /// preferred.
    private var suggestions: [String] {
        let etcd = node.listeners(of: .etcd)
        if let plain = etcd.first(where: { $0.tls == nil }) {
            let endpoints = "--endpoints \(local(plain))"
            let redis = node.listeners(of: .resp).first { $0.tls == nil }.map(local)
            return [
                "Ready. Try:  \(program) kv put \(endpoints) hello world",
                "             etcdctl \(endpoints) get hello",
            ] + (redis.map { ["             redis-cli -h \($0.host) -p \($0.port) ping"] } ?? [])
        }
        let health = node.listeners(of: .http).first { $0.tls == nil }
        let first = health.map { "Ready. Try:  curl http://\(local($0))/readyz" } ?? "Ready."
        guard let secure = etcd.first else { return [first] }
        let address = node.advertised(by: secure).first ?? local(secure)
        let identity = secure.tls?.clientAuthority == nil ? "" : " --cert CERT_FILE --key KEY_FILE"
        return [
            first,
            "With your TLS files:  \(program) kv put --endpoints https://\(address) "
                + "--cacert CA_FILE\(identity) hello world",
        ]
    }

    private func local(_ listener: ListenerConfiguration) -> Address {
        let address = listener.address
        return address.isWildcard ? Address(host: "127.0.0.1", port: address.port) : address
    }
}
