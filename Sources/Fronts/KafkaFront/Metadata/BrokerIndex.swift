internal import MartletController
internal import MartletModel

/// The nodes that have a Kafka listener, with their broker IDs and advertised addresses.
struct BrokerIndex {
    struct Broker {
        let id: BrokerID
        let node: NodeID
        let rack: String?

        /// The advertised addresses by listener name; never empty.
        fileprivate let addresses: [String: HostAndPort]

        /// Returns nil if the broker has no listener of that name.
        func endpoint(on listener: String) -> Endpoint? {
            addresses[listener].map {
                Endpoint(id: id, node: node, host: $0.host, port: Int32($0.port), rack: rack)
            }
        }
    }

    /// A broker as the clients of one listener see it.
    struct Endpoint {
        let id: BrokerID
        let node: NodeID
        let host: String
        let port: Int32
        let rack: String?
    }

    /// Sorted by broker ID.
    let brokers: [Broker]

    init(_ nodes: [NodeRecord] = []) {
        var brokers: [Broker] = []
        for node in nodes where node.broker != .none {
            var addresses: [String: HostAndPort] = [:]
            for endpoint in node.advertisedKafkaEndpoints where addresses[endpoint.name] == nil {
                addresses[endpoint.name] = HostAndPort(endpoint.address)
            }
            guard !addresses.isEmpty else { continue }
            let rack = node.rack.isEmpty ? nil : node.rack
            brokers.append(Broker(id: node.broker, node: node.id, rack: rack, addresses: addresses))
        }
        self.brokers = brokers.sorted { $0.id < $1.id }
    }

    func broker(of node: NodeID?) -> Broker? {
        node.flatMap { node in brokers.first { $0.node == node } }
    }

    /// Returns nil if the node is not a broker or has no listener of that name.
    func endpoint(of node: NodeID?, on listener: String) -> Endpoint? {
        broker(of: node)?.endpoint(on: listener)
    }

    /// The brokers that have a listener of that name, sorted by ID.
    func endpoints(on listener: String) -> [Endpoint] {
        brokers.compactMap { $0.endpoint(on: listener) }
    }

    /// The node's broker ID on the wire, or -1 if it has none.
    func number(of node: NodeID?) -> Int32 { broker(of: node)?.id.number ?? BrokerID.none.number }

    /// The broker IDs of those nodes that have one.
    func numbers(of nodes: [NodeID]) -> [Int32] { nodes.map { number(of: $0) }.filter { $0 >= 0 } }

    /// The nodes with these broker IDs, or nil if one of them is unknown.
    func nodes(of numbers: [Int32]) -> [NodeID]? {
        let nodes = numbers.compactMap { number in brokers.first { $0.id.number == number }?.node }
        return nodes.count == numbers.count ? nodes : nil
    }
}
