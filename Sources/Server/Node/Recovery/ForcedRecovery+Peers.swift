internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeSettings
internal import MartletSystemEnvironment

extension ForcedRecovery {
    /// Fails if another member of `cluster` answers on its peer port.
    ///
    /// It may have later writes or a quorum, and would stop for good once it reaches the recovered node.
    func checkStopped(
        _ cluster: ClusterID,
        besides own: NodeID,
        tls: PeerTLS?,
        on machine: any NodeMachine
    ) async throws(CLIError) {
        let running = await withTaskGroup(of: (NodeID, Address)?.self) { group in
            for member in image.members where member.id != own {
                guard let peer = member.peerURLs.compactMap(PeerURL.init).first else { continue }
                group.addTask {
                    let address = Address(host: peer.host, port: peer.port)
                    let reply = await machine.ask(address, tls: tls)
                    let isMember =
                        (try? reply.get())?.cluster == cluster || reply == .failure(.unsupported)
                    return isMember ? (member.id, address) : nil
                }
            }
            var running: [NodeID: Address] = [:]
            for await case (let node, let address)? in group { running[node] = address }
            return running
        }
        guard !running.isEmpty else { return }
        let addresses = running.values.map(\.description).sorted().joined(separator: ", ")
        let hasQuorum = running.keys.count(where: otherVoters.contains) >= otherVotersForQuorum
        throw CLIError(
            failure: hasQuorum
                ? "a forced recovery is not needed: the cluster can form a quorum"
                : "a forced recovery would discard the data of other survivors",
            cause: "other members are running at \(addresses)",
            fix: hasQuorum
                ? "start the node without --force-new-cluster; to abandon those members, stop them first"
                : "stop them, and include their data as in docs/operations/recovery.md#lost-quorum"
        )
    }
}
