internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletRemote
internal import Synchronization

/// Counts a stream against its tenant's share of the xDS server's memory, until it is released.
///
/// A stream keeps the names that it subscribes to, so it counts for its largest request.
final class StreamMemory: Sendable {
    private static let exhausted = GRPCStatus(
        .resourceExhausted,
        "the tenant's xDS streams have used up their share of this node's memory"
    )

    /// Each name is in several sets, for each type of resource.
    private static let bytesPerRequestByte = 8

    private let budget: SharedBudget
    private let responses: SharedBudget
    private let holder: BudgetHolder
    private let bytes = Mutex((current: 0, largest: 0))

    init(in context: StreamContext, for holder: BudgetHolder) throws {
        guard context.memory.reserve(XDSServerLimits.streamBytes, for: holder) else {
            throw Self.exhausted
        }
        (budget, responses, self.holder) = (context.memory, context.responses, holder)
    }

    deinit { budget.add(-XDSServerLimits.streamBytes - bytes.withLock { $0.largest }, for: holder) }

    var hasRoomForResponses: Bool { responses.available(to: holder) > 0 }

    /// Charges responses and their copy while `send` runs; throws if their client is slow while there is no room.
    func sending(_ byteCount: Int, _ send: @escaping @Sendable () async throws -> Void) async throws
    {
        let leases = [budget, responses].map { BudgetLease(2 * byteCount, of: $0, for: holder) }
        defer { withExtendedLifetime(leases) {} }
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            tasks.addTask { try await send() }
            tasks.addTask { [self] in
                repeat {
                    try await Task.sleep(for: XDSServerLimits.slowReaderInterval)
                } while hasRoomForResponses
                throw Self.exhausted
            }
            defer { tasks.cancelAll() }
            try await tasks.next()
        }
    }

    /// Throws if a large request outgrows the share; small ones, such as acknowledgements, always fit.
    func nextMessage(of request: GRPCRequest) async throws -> ByteSlice? {
        bytes.withLock { $0.current = 0 }
        return try await request.nextMessage { [self] count in
            let size = bytes.withLock { bytes in
                bytes.current += count * Self.bytesPerRequestByte
                guard bytes.current > bytes.largest else { return 0 }
                budget.add(bytes.current - bytes.largest, for: holder)
                bytes.largest = bytes.current
                return bytes.current
            }
            if size > XDSServerLimits.streamBytes, budget.available(to: holder) < 0 {
                throw Self.exhausted
            }
        }
    }
}
