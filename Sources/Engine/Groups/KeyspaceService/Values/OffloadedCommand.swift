internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// A command that is applied off the shard, because it needs evicted values or touches many keys.
struct OffloadedCommand: Sendable {
    struct Outcome: Sendable {
        var keyspace: Keyspace
        var result: Result<KeyspaceResponse, KeyspaceError>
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
            let revision = outcome.keyspace.revision
            let failure: KeyspaceError =
                revision == keyspace.revision
                ? .value(error) : .responseLost(revision: revision.number, error)
            var outcome = outcome
            if case .success = outcome.result { outcome.result = .failure(failure) }
            return outcome
        }
    }

    private func apply(returnsValues: Bool) -> Result<Outcome, ValueError> {
        Result { () throws(ValueError) in
            let (next, result) = try keyspace.applying(
                command,
                at: header.time,
                by: header.login,
                within: header.prefixes,
                returnsValues: returnsValues
            )
            return Outcome(keyspace: next, result: result)
        }
    }
}
