internal import MartletKeyspace
internal import MartletModel
internal import MartletReplication

/// A committed command that cannot be applied yet; Raft delivers it again once apply resumes.
final class PausedCommand {
    enum Stage {
        /// A compaction waits for the values that watches need from the history that it discards.
        case awaitingWatches

        /// A write waits for a flush, because too many values are only in memory.
        case awaitingFlush

        /// It is being applied to a copy, so any change to the keyspace would be lost.
        case running

        /// The copy becomes the state when the command is delivered again.
        case finished(OffloadedCommand.Outcome)

        /// A value could not be read.
        case failed(retryAt: Tick)
    }

    let index: LogIndex
    let since: Tick

    /// Nil once it has timed out.
    var waiter: Waiter?
    var stage: Stage

    /// The value that the last attempt could not read.
    var unreadable: ValueHandle?

    init(_ committed: CommittedCommand, stage: Stage, at now: Tick) {
        index = committed.index
        since = now
        waiter = committed.waiter
        self.stage = stage
    }

    var freezesKeyspace: Bool {
        switch stage {
        case .running, .finished: true
        case .awaitingWatches, .awaitingFlush, .failed: false
        }
    }
}

/// A command that is applied off the shard, because it needs evicted values or touches many keys.
struct OffloadedCommand: Sendable {
    struct Outcome: Sendable {
        var keyspace: Keyspace
        var result: Result<KeyspaceResponse, KeyspaceError>

        /// False if the result lacks values that the request asks for, and so must not be sent.
        var isComplete: Bool
    }

    let command: KeyspaceCommand
    let header: CommandHeader
    let keyspace: Keyspace

    /// The same state with a limit on what is read; nil if nobody waits for a response here.
    let responding: Keyspace?

    /// Only a value that the new state depends on can fail it, so that no response stalls the log.
    func run() -> Result<Outcome, ValueError> {
        guard let responding else { return apply(to: keyspace, returnsValues: false) }
        let attempt = apply(to: responding, returnsValues: true)
        guard case .failure(let error) = attempt else { return attempt }
        return apply(to: keyspace, returnsValues: false).map { outcome in
            // The error tells the client that nothing has changed.
            guard outcome.keyspace.revision == keyspace.revision else { return outcome }
            let result: Result<KeyspaceResponse, KeyspaceError> = outcome.result.flatMap { _ in
                .failure(.value(error))
            }
            return Outcome(keyspace: outcome.keyspace, result: result, isComplete: true)
        }
    }

    private func apply(to state: Keyspace, returnsValues: Bool) -> Result<Outcome, ValueError> {
        Result { () throws(ValueError) in
            let (next, result) = try state.applying(
                command,
                at: header.time,
                by: header.login,
                returnsValues: returnsValues
            )
            return Outcome(keyspace: next, result: result, isComplete: returnsValues)
        }
    }
}
