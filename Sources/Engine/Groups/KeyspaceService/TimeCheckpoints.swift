internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// A leader's duty to log the group time while there are leases, so that a new leader continues from it.
///
/// Replicas measure their own sleep (`SleepLedger`). The log covers the rest: the time awake, and the time
/// that a replica missed because it was down.
struct TimeCheckpoints {
    /// The longest sleep, which bounds the effect of clock drift between replicas.
    private static let sleepMillisecondsMax: Int64 = 3_600_000

    private var proposal: UInt64?

    /// When the last proposal ended; counting from its timestamp would keep an overloaded group awake.
    private var finishedAt = GroupTime.zero

    /// The voters that were silent at the last checkpoint.
    private var absent: [ReplicaID] = []

    /// When the next checkpoint is due, given the timestamp of the last command.
    func deadline(
        after logged: GroupTime,
        in replica: Replica,
        _ service: KeyspaceService
    ) -> GroupTime {
        // A voter that is away measures nothing, so it must lack an entry and lose the next election.
        guard proposal == nil, Self.silentVoters(of: replica, service) == absent else {
            return .zero
        }
        let interval =
            replica.raft.isQuiescent ? Self.sleepMillisecondsMax : service.checkpointMilliseconds
        return max(logged, finishedAt) + interval
    }

    mutating func tick(after logged: GroupTime, in replica: Replica, _ service: KeyspaceService) {
        let proposals = service.engine.proposals
        let time = replica.timestamp(at: service.engine.context.now)
        if let sequence = proposal {
            guard !proposals.isPending(sequence, in: replica) else { return }
            (proposal, finishedAt) = (nil, time)
        }
        guard deadline(after: logged, in: replica, service) <= time else { return }
        proposal = proposals.propose(.advanceTime, body: .empty, in: replica)
        if proposal != nil { absent = Self.silentVoters(of: replica, service) }
    }

    private static func silentVoters(of replica: Replica, _ service: KeyspaceService) -> [ReplicaID]
    {
        replica.raft.configuration.voters.filter {
            $0 != service.engine.context.replicaID && service.plane.isSilent(NodeID($0.number))
        }
    }
}
