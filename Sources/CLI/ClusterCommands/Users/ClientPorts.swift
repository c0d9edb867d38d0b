import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletModel

/// The addresses that the nodes advertise to clients that log in with a password.
struct ClientPorts {
    struct Port {
        let addresses: [Address]
        let isTLS: Bool
    }

    /// Nil if no node has such a listener.
    let etcd, kafka, redis, http: Port?

    /// The absolute path of the CA file that the command trusts; nil for the system's CAs.
    let authority: String?

    /// Asks every member for its listeners, and leaves out those that do not answer.
    init(_ client: EtcdClient, _ connection: Connection) async throws {
        let listed = try await client.memberList().members
        let urls = listed.flatMap(\.clientURLs)
        let members = urls.compactMap { Address(Address.authority($0[...])) }.filter {
            !$0.isWildcard
        }
        let asked = members.map { Endpoint(host: $0.host, port: $0.port) } + connection.addresses
        let answers = await withTaskGroup(of: (Int, NodeDirectory?).self) { group in
            for (index, endpoint) in asked.enumerated() {
                group.addTask {
                    let directory = await connection.directory(at: endpoint)
                    return (index, directory)
                }
            }
            var answers = [NodeDirectory?](repeating: nil, count: asked.count)
            for await (index, directory) in group { answers[index] = directory }
            return answers
        }
        // Behind a port forward, a member's address may lead to another cluster.
        let cluster = answers.suffix(from: members.count).compactMap(\.self).first?.cluster
        var seen: Set<String> = []
        let nodes: [(host: String, node: NodeDirectory)] = zip(asked, answers).compactMap {
            endpoint,
            node in
            guard let node, node.cluster == cluster, seen.insert(node.name).inserted else {
                return nil
            }
            return (endpoint.host, node)
        }.sorted { $0.node.name < $1.node.name }
        let silent = listed.map(\.name).filter { !$0.isEmpty && !seen.contains($0) }.sorted()
        if !silent.isEmpty {
            Output.note(
                "the settings leave out the nodes that did not answer: "
                    + "\(silent.joined(separator: ", ")); run the command again when they do"
            )
        }
        let tls = connection.settings.tls
        etcd = Self.port("etcd", on: nodes, prefersTLS: tls.isEnabled)
        kafka = Self.port("kafka", on: nodes, prefersTLS: tls.isEnabled)
        redis = Self.port("resp", on: nodes, prefersTLS: tls.isEnabled)
        // Beside TLS, a plaintext HTTP port takes passwords only from its own machine.
        http = Self.port("http", on: nodes, prefersTLS: tls.isEnabled).flatMap {
            $0.isTLS || !tls.isEnabled ? $0 : nil
        }
        let isDirectory = try tls.cacert.map { try TextFile.isReachable($0 + "/.") } == true
        if isDirectory {
            Output.note("--cacert is a directory, so the settings rely on the system's CAs")
        }
        authority = try isDirectory ? nil : tls.cacert.map { try ContextStore().absolute($0) }
    }

    private static func port(
        _ service: String,
        on nodes: [(host: String, node: NodeDirectory)],
        prefersTLS: Bool
    ) -> Port? {
        let offered = nodes.map {
            $0.node.listeners.filter { $0.service == service && !$0.requiresCertificate }
        }
        let all = offered.joined()
        guard let isTLS = (all.first { $0.tls == prefersTLS } ?? all.first)?.tls else {
            Output.note(
                "no node that answered has a \(service) listener for logins with a password"
            )
            return nil
        }
        let addresses: [Address] = zip(nodes, offered).compactMap { node, listeners in
            let text = listeners.first { $0.tls == isTLS }?.advertised.first
            return text.flatMap { Address($0) }.map {
                $0.isWildcard ? Address(host: node.host, port: $0.port) : $0
            }
        }
        return addresses.isEmpty ? nil : Port(addresses: addresses, isTLS: isTLS)
    }
}
