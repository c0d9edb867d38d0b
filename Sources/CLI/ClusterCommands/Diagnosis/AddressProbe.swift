import MartletFormats
import MartletHost
import MartletModel
import MartletMonitoring
import NIOCore
import NIOPosix

/// Tries the addresses that the members advertise to clients.
enum AddressProbe {
    private static let timeout = TimeAmount.seconds(3)

    /// Returns a verdict for each member and protocol that this machine cannot connect to.
    static func failures(of facts: ClusterFacts) async -> [Verdict] {
        await withTaskGroup(of: (String, Verdict?).self) { probes in
            for member in facts.answers ?? [] {
                let urls = facts.members.first { $0.id == member.id }?.clientURLs ?? []
                for service in ["etcd", "kafka"] {
                    probes.addTask {
                        let verdict = await failure(of: member, service, etcdURLs: urls)
                        return (member.name + service, verdict)
                    }
                }
            }
            var results: [(key: String, failure: Verdict?)] = []
            for await result in probes { results.append(result) }
            return results.sorted { $0.key < $1.key }.compactMap(\.failure)
        }
    }

    /// One address is enough, because the others may be meant for other networks.
    private static func failure(
        of member: MemberAnswer,
        _ service: String,
        etcdURLs: [String]
    ) async -> Verdict? {
        var problems: [String] = []
        let listeners = member.report?.host?.listeners.filter { $0.service == service } ?? []
        guard !listeners.isEmpty else { return nil }
        let bound = listeners.map(\.address).joined(separator: ", ")
        // --etcd-advertised belongs to the member, and not to one of its listeners.
        let advertised =
            service == "etcd"
            ? etcdURLs.map { Address.authority($0[...]) } : listeners.compactMap(\.advertised)
        for text in advertised {
            // This one is meant only for the node's own machine.
            if listeners.contains(where: { $0.loopback && $0.address == text }) { continue }
            guard let address = Address(text) else { continue }
            let loop = MultiThreadedEventLoopGroup.singleton.any()
            do {
                try await ClientBootstrap(group: loop)
                    .resolver(HostLookup(host: address.host, port: address.port, on: loop))
                    .connectTimeout(timeout).connect(host: address.host, port: address.port)
                    .get().close(promise: nil)
                return nil
            } catch {
                let reason = NetworkErrorText.sentence(of: error)
                problems.append("\(address) for \(service) on \(bound): \(reason)")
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
