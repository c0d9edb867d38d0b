internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Plans a revert before it is proposed, and rejects one that is too large.
///
/// Later writes can only take keys out of the plan, so its cost bounds that of the command.
struct RevertCheck: Sendable {
    private let request: RevertRequest
    private let login: Login
    private let latest: LatestKeyspace
    private let bytesMax: Int
    private let quotaBytes: Int?

    init(_ request: RevertRequest, by login: Login, in machine: KeyspaceMachine, quotaBytes: Int?) {
        self.request = request
        self.login = login
        self.quotaBytes = quotaBytes
        latest = machine.latest(admits: false)
        bytesMax = machine.responseMemory.revisionBytesMax
    }

    /// Blocks.
    func run() -> Result<RevertResponse, GRPCStatus> {
        let keyspace = latest.keyspace
        return Result { () throws(KeyspaceError) in
            try keyspace.plan(request, by: login, bytesMax: bytesMax)
        }
        .mapError { ErrorMapping.status(of: $0) }
        .flatMap { plan in
            let size = "martlet: nothing was reverted: the keys need \(plan.cost) bytes"
            guard plan.cost <= bytesMax else {
                let text = "\(size), and one revert may write \(bytesMax); choose a narrower prefix"
                return .failure(GRPCStatus(reason: .requestTooLarge, text))
            }
            // Unlike a put, it raises no alarm, which would stop all other writes.
            let room = quotaBytes.map { max(0, $0 - keyspace.byteCount) } ?? .max
            guard plan.cost <= room else {
                let text =
                    "\(size), and the quota has room for \(room); compact to revision "
                    + "\(request.toRevision), or raise --quota-backend-bytes"
                return .failure(GRPCStatus(reason: .noSpace, text))
            }
            return .success(plan)
        }
    }
}

extension ErrorMapping {
    static let revertOfSystemKeyspace = GRPCStatus(
        .failedPrecondition,
        "martlet: a system keyspace cannot be reverted; use its service's commands, or restore a backup"
    )

    /// An empty page would pass for an answer.
    static let unknownQuery = GRPCStatus(
        .invalidArgument,
        "martlet: the history query is missing or unknown; use a client of the cluster's version"
    )
}
