internal import MartletKeyspace
internal import MartletModel
internal import MartletReplication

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

    /// Whether a client waits for the response on this node.
    let hasWaiter: Bool

    /// Only a value that the new state depends on can fail it, so that no response stalls the log.
    func run() -> Result<Outcome, ValueError> {
        let attempt = apply(returnsValues: hasWaiter)
        guard hasWaiter, case .failure(let error) = attempt else { return attempt }
        return apply(returnsValues: false).map { outcome in
            // The error tells the client that nothing has changed.
            guard outcome.keyspace.revision == keyspace.revision else { return outcome }
            let result: Result<KeyspaceResponse, KeyspaceError> = outcome.result.flatMap { _ in
                .failure(.value(error))
            }
            return Outcome(keyspace: outcome.keyspace, result: result, isComplete: true)
        }
    }

    private func apply(returnsValues: Bool) -> Result<Outcome, ValueError> {
        Result { () throws(ValueError) in
            let (next, result) = try keyspace.applying(
                command,
                at: header.time,
                by: header.login,
                returnsValues: returnsValues
            )
            return Outcome(keyspace: next, result: result, isComplete: returnsValues)
        }
    }
}
