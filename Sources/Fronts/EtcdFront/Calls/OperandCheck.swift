internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Reads the evicted values that a write compares or keeps, before the write is proposed.
///
/// A committed command waits for its values, so one that needs a lost value would stall the whole log.
/// Writes in flight can change which comparisons and branches run, so the check covers them all. It also
/// bounds what the apply reads, and brings the values into the cache for it.
struct OperandCheck: Sendable {
    private let request: TxnRequest
    private let login: Login
    private let latest: LatestKeyspace

    /// Nil if no outcome needs an evicted value.
    init?(_ request: TxnRequest, by login: Login, in machine: KeyspaceMachine?) {
        let operands = request.operands
        guard !operands.isEmpty, let machine,
            !machine.inspect({ Self.areResident(operands, in: $0) })
        else { return nil }
        self.request = request
        self.login = login
        latest = machine.latest(bytesMax: machine.responseMemory.reservedBytesMax)
    }

    /// Reads the values and discards them; it blocks.
    func run() -> Result<Void, GRPCStatus> {
        let keyspace = latest.keyspace
        do throws(KeyspaceError) {
            if keyspace.access.isEnabled { try keyspace.authorize(request, by: login) }
            for operand in request.operands {
                var cursor = try RangeCursor(operand, in: keyspace)
                _ = try cursor.next { _ in true }
            }
            return .success(())
        } catch {
            if case .value(.tooLarge(let limit)) = error {
                return .failure(ErrorMapping.operandsTooLarge(limit: limit))
            }
            return .failure(ErrorMapping.status(of: error))
        }
    }

    /// Also false if the ranges have too many keys to examine on the shard.
    private static func areResident(_ operands: [RangeRequest], in keyspace: Keyspace) -> Bool {
        let stepsMax = Limits.keysReadOnLoopMax / operands.count
        return keyspace.evictedByteCount == 0
            || operands.allSatisfy { (try? keyspace.range($0, stepsMax: stepsMax)) != nil }
    }
}
