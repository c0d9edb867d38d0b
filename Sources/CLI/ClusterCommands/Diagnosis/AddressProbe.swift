import MartletDiagnosticReports
import MartletDoctor
import MartletSockets
import MartletUserInput
import NIOCore
import NIOPosix

/// Tries the addresses that the members advertise to clients.
enum AddressProbe {
    private static let timeout = TimeAmount.seconds(3)

    /// Returns a verdict for each member and protocol that this machine cannot connect to.
    static func failures(of members: [MemberAnswer]) async -> [Verdict] {
        await withTaskGroup(of: (String, Verdict?).self) { probes in
            for member in members {
                for service in ["etcd", "kafka"] {
                    probes.addTask { (member.name + service, await failure(of: member, service)) }
                }
            }
            var results: [(key: String, failure: Verdict?)] = []
            for await result in probes { results.append(result) }
            return results.sorted { $0.key < $1.key }.compactMap(\.failure)
        }
    }

    /// One listener is enough, because the others may be meant for other networks.
    private static func failure(of member: MemberAnswer, _ service: String) async -> Verdict? {
        var problems: [String] = []
        for listener in member.report?.host?.listeners ?? [] where listener.service == service {
            // This one is meant only for the node's own machine.
            if listener.loopback, listener.advertised == listener.address { continue }
            guard let address = listener.advertised.flatMap({ Address($0) }) else { continue }
            let loop = MultiThreadedEventLoopGroup.singleton.any()
            do {
                try await ClientBootstrap(group: loop)
                    .resolver(HostLookup(host: address.host, port: address.port, on: loop))
                    .connectTimeout(timeout).connect(host: address.host, port: address.port)
                    .get().close(promise: nil)
                return nil
            } catch {
                let reason = NetworkErrorText.sentence(of: error)
                problems.append("\(address) for \(service) on \(listener.address): \(reason)")
            }
        }
        guard !problems.isEmpty else { return nil }
        return Verdict(
            .warning,
            "\(member.name) advertises \(problems.joined(separator: ", and "))",
            fix: "restart \(member.name) with a --\(service)-advertised that clients can reach, "
                + "unless only this machine has no route to it"
        )
    }
}
