internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletSystemEnvironment

/// Logs at intervals what a starting or joining node waits for, until it first waits for nothing.
struct StartupLog {
    /// Longer than an ordinary start with a voter down.
    private static let firstDelayNanoseconds: UInt64 = 5_000_000_000
    private static let intervalNanoseconds: UInt64 = 10_000_000_000
    private static let peersListedMax = 7

    private let transport: PeerTransport?
    private var waitedNanoseconds: UInt64 = 0

    /// Nil once the start is over.
    private var dueNanoseconds: UInt64? = firstDelayNanoseconds

    init(transport: PeerTransport?) { self.transport = transport }

    mutating func tick(_ shard: Shard) -> LogRecord? {
        guard let due = dueNanoseconds else { return nil }
        guard let wait = shard.startupWait else {
            dueNanoseconds = nil
            let wasLogged = due > Self.firstDelayNanoseconds
            return wasLogged ? LogRecord(.info, "the node has finished waiting") : nil
        }
        waitedNanoseconds += shard.tickNanoseconds
        guard waitedNanoseconds >= due else { return nil }
        dueNanoseconds = due + Self.intervalNanoseconds
        var fields: [LogRecord.Field] = [.text("for", wait.subject), .text("fix", wait.fix)]
        let problems = shard.peers.compactMap { problem(with: $0, on: shard) }
        if !problems.isEmpty {
            let listed = problems.prefix(Self.peersListedMax).joined(separator: "; ")
            fields.append(.text("peers", listed))
        }
        let isProgressing = [.metadata, .keyspace, .promotion].contains(wait)
        return LogRecord(isProgressing ? .info : .warn, "the node is waiting", fields)
    }

    private func problem(with peer: NodeID, on shard: Shard) -> String? {
        let name = shard.metadata?.node(peer)?.name ?? peer.hex
        if let failure = transport?.connectionFailure(of: peer) { return "\(name) at \(failure)" }
        guard shard.silentPeers.contains(peer) else { return nil }
        return "\(name) sends no heartbeats: check that it can reach this node's peer address, and "
            + "look for rejected connections in both logs"
    }
}
