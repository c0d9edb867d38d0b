internal import MartletFormats
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletSystemEnvironment

extension PlaintextFallback {
    /// Nil unless the node allows plain text on its TLS ports.
    convenience init?(_ node: NodeConfiguration) {
        guard node.allowsPlaintext else { return nil }
        let services = node.listeners.filter { $0.tls != nil }.map(\.service.rawValue)
        self.init(services: services + (node.peerTLS == nil ? [] : ["peer"]))
    }

    /// What `doctor` and `cluster secure --status` say about the node.
    var condition: Condition {
        let used = usage.filter { $0.usage.openCount > 0 }
            .map { "\($0.service) \($0.usage.openCount)" }
        let connections = used.isEmpty ? "none" : used.joined(separator: ", ")
        return Condition(
            .openAccess,
            .warning,
            "allows plain text (connections: \(connections))",
            fix: "move the clients to TLS, then restart without allow-plaintext; "
                + "see docs/operations/secure.md"
        )
    }

    func writeMetrics(into page: inout Exposition) {
        var (open, accepted) = (Exposition.Samples(), Exposition.Samples())
        for (service, usage) in usage {
            let labels = Exposition.labels([("service", service)])
            open.add(labels, usage.openCount)
            accepted.add(labels, usage.acceptedCount)
        }
        page.write(.plaintextConnections, samples: open)
        page.write(.plaintextConnectionsAccepted, samples: accepted)
    }
}
