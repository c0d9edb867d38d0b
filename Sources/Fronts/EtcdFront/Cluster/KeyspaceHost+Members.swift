internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

extension KeyspaceHost {
    /// The members with client URLs that select this keyspace, as reported by the node `local`.
    ///
    /// Clients such as Patroni replace their endpoints with these URLs, and an advertised URL would
    /// take them to `default`. A member for which no such name can be derived is listed without one.
    func rewriting(_ members: [ClusterMember], local: ClusterMember?) -> [ClusterMember] {
        let own = local?.clientURLs.compactMap(PeerURL.init) ?? []
        let advertised = members.flatMap(\.clientURLs).compactMap(PeerURL.init)
        let extendsMemberName = advertised.contains {
            $0.host.lowercased() == domain && $0.port == port
        }
        return members.map { member in
            var rewritten = member
            rewritten.clientURLs = member.clientURLs.compactMap { text in
                guard let url = PeerURL(text) else { return nil }
                let prefix = "\(text.prefix { $0 != ":" })://\(keyspace)\(Self.infix)"
                if extendsMemberName, Self.isDNSName(url.host) {
                    return "\(prefix)\(url.host):\(url.port)"
                }
                if member == local { return prefix + domain + (port.map { ":\($0)" } ?? "") }
                // Another port of the machine that the client has reached directly.
                let isSameMachine = own.contains {
                    $0.host == url.host && $0.port == port && $0.port != url.port
                }
                return isSameMachine ? "\(prefix)\(domain):\(url.port)" : nil
            }
            return rewritten
        }
    }

    private static func isDNSName(_ host: String) -> Bool {
        !host.contains(":") && host.contains { $0.isLetter }
    }
}
