internal import MartletFormats
internal import MartletHost
internal import MartletMonitoring
internal import MartletNodeSettings
internal import NIOCore
internal import NIOPosix

/// Tries the addresses that a node advertises on its own machine without listening on them.
///
/// Only a proxy can make those work. Other hosts are never tried: behind NAT, a failure would prove nothing.
struct AddressWatch: Sendable {
    private typealias Service = ListenerConfiguration.Service

    private static let interval = Duration.seconds(10)
    private static let timeout = TimeAmount.seconds(5)

    let node: NodeConfiguration

    /// Returns when its task is cancelled, or at once if there is nothing to try.
    func run(reportingTo board: ConditionBoard) async {
        let advertised: KeyValuePairs<Service, [Address]> = [
            .etcd: node.clientURLs.compactMap { Address(Address.authority($0[...])) },
            .kafka: node.listeners(of: .kafka).map(\.advertisedAddress),
        ]
        // As for `doctor`, one address of a protocol is enough.
        let doubtful = advertised.filter { service, addresses in
            !addresses.isEmpty && addresses.allSatisfy { needsLocalProxy($0, for: service) }
        }
        while !doubtful.isEmpty, (try? await Task.sleep(for: Self.interval)) != nil {
            var conditions: [Condition?] = []
            for (service, addresses) in doubtful {
                conditions.append(await condition(of: addresses, for: service.rawValue))
            }
            board.set(.addresses, to: conditions)
        }
    }

    /// A listener on all interfaces may be in a container, whose published ports only others can reach.
    private func needsLocalProxy(_ address: Address, for service: Service) -> Bool {
        address.host == node.peer?.host
            && !node.listeners(of: service).contains {
                $0.address == address || $0.address.isWildcard
            }
    }

    private func condition(of addresses: [Address], for service: String) async -> Condition? {
        var condition: Condition?
        for address in addresses {
            let loop = MultiThreadedEventLoopGroup.singleton.any()
            do {
                try await ClientBootstrap(group: loop)
                    .resolver(HostLookup(host: address.host, port: address.port, on: loop))
                    .connectTimeout(Self.timeout).connect(host: address.host, port: address.port)
                    .get().close(promise: nil)
                return nil
            } catch {
                condition = Condition(
                    .addresses,
                    .warning,
                    "it cannot connect to \(address), which it advertises for \(service): "
                        + NetworkErrorText.sentence(of: error),
                    fix: "restart it with a --\(service)-advertised that clients can reach, "
                        + "or start the proxy for that address"
                )
            }
        }
        return condition
    }
}
