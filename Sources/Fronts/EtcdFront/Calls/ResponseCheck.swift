internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Measures the values that a transaction returns, so that it gets their memory or fails before it runs.
struct ResponseCheck: Sendable {
    private let request: TxnRequest
    private let login: Login
    private let latest: LatestKeyspace
    private let limit: Int

    /// The limit that an error names; a larger response runs only while the node has memory to spare.
    private let assuredBytes: Int

    /// The bytes to reserve, if they were found without `run`.
    let knownByteCount: Int?

    /// Nil if the response needs no reservation; `limit` is the caller's own.
    init?(_ request: TxnRequest, by login: Login, in machine: KeyspaceMachine?, limit: Int) {
        guard let machine, machine.inspect({ $0.valueLayout != nil }) else { return nil }
        let byteCount = machine.inspect {
            try? $0.returnedBytesMax(of: request, stepsMax: Limits.keysReadOnLoopMax)
        }
        guard byteCount ?? .max > machine.responseMemory.unreservedBytesMax else { return nil }
        self.request = request
        self.login = login
        self.limit = min(limit, machine.responseMemory.reservedBytesMax)
        assuredBytes = min(self.limit, machine.responseMemory.assuredBytes)
        knownByteCount = byteCount ?? .max <= self.limit ? byteCount : nil
        latest = machine.latest(admits: false)
    }

    /// Returns the bytes to reserve; it blocks.
    func run() -> Result<Int, GRPCStatus> {
        let keyspace = latest.keyspace
        do throws(KeyspaceError) {
            if keyspace.access.isEnabled { try keyspace.authorize(request, by: login) }
            // Writes in flight can change which branch runs, so the larger one counts if it fits.
            var byteCount = try keyspace.returnedBytesMax(of: request)
            if byteCount > limit { byteCount = try keyspace.returnedBytes(of: request) }
            guard byteCount > limit else { return .success(byteCount) }
            return .failure(ErrorMapping.responseTooLarge(byteCount, limit: assuredBytes))
        } catch {
            return .failure(ErrorMapping.status(of: error))
        }
    }
}
