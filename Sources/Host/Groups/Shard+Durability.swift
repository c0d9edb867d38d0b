internal import Model
internal import RaftCore

// Records whose producers do not wait for the disks (`Durability.replicated`).
extension Shard {
    /// Answers the commands that a majority has in memory, if that is all that was asked for.
    ///
    /// Once more than `Limits.unsyncedBytesMax` waits for this node's disk, or for a majority's, or records
    /// come faster than segments are written, answers wait, too: who hears nothing sends no more. So little
    /// is at stake, and no disk falls behind for long.
    func answerReplicated(_ group: Group) {
        guard group.proposals.openReplicatedCount > 0, !isRecordMemoryFilling,
            case .partition(let machine) = group.machine,
            max(journal.gatheredBytes, group.raft.uncommittedBytes) <= Limits.unsyncedBytesMax,
            let end = replicatedIndex(of: group)
        else { return }
        var forecast = takeForecast(of: machine, in: group)
        guard forecast.index < end else { return machine.forecast = forecast }
        let news = group.raft.entries(from: forecast.index.next, through: end)
        forecast.advance(through: news) { header, result in
            guard header.origin == node,
                let waiter = group.proposals.closeReplicated(header.sequence)
            else { return }
            complete(waiter, .streams(.partition(result)))
        }
        machine.forecast = forecast
    }

    private func replicatedIndex(of group: Group) -> LogIndex? {
        #if MARTLET_MUTANTS
        if settings.mutant == .receiptsAreNotAwaited, group.isLeader { return group.raft.lastIndex }
        #endif
        return group.raft.replicatedIndex
    }

    /// Taken from the machine, so that it is changed in place.
    private func takeForecast(of machine: PartitionMachine, in group: Group) -> PartitionForecast {
        #if MARTLET_MUTANTS
        if settings.mutant == .forecastsForgetWhatIsUnderWay {
            let end = max(group.raft.lastIndex.previous, group.raft.appliedIndex)
            return PartitionForecast(machine.partition, at: end, in: group.raft.term)
        }
        #endif
        let appliedIndex = group.raft.appliedIndex
        if let known = machine.forecast, known.term == group.raft.term, known.index >= appliedIndex
        {
            machine.forecast = nil
            return known
        }
        return PartitionForecast(machine.partition, at: appliedIndex, in: group.raft.term)
    }
}
