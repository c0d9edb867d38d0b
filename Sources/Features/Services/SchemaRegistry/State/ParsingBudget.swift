internal import MartletController
internal import MartletGroups
internal import MartletNodeRuntime

/// A node's memory for the schemas that requests are parsing and comparing.
///
/// A request is charged at most a third of it, so that other tenants keep some room. Those that need more
/// also run one at a time. The HTTP port's limit on requests in progress bounds the queues.
final class ParsingBudget: Sendable {
    /// The memory that is reserved for each byte of a schema's text.
    static let bytesPerTextByte = 128

    let memory: QueuedBudget
    let largeRequests = QueuedBudget(limit: 1)
    private let limitBytes: Int

    init(limitBytes: Int, in pool: MemoryPool? = nil) {
        self.limitBytes = limitBytes
        memory = QueuedBudget(limit: limitBytes, in: pool)
    }

    /// The longest new text that a request may submit, which may take four times the budget.
    var textBytesMax: Int { limitBytes / Self.bytesPerTextByte * 4 }

    /// Waits for memory, and holds it for as long as the result is kept.
    func reserve(textBytes: Int, for tenant: TenantID) async -> [QueuedBudget.Lease] {
        let needed = textBytes * Self.bytesPerTextByte
        let charged = min(needed, limitBytes / 3)
        var leases = [await memory.lease(charged, for: .tenant(tenant))]
        if needed > charged { leases.append(await largeRequests.lease(1, for: .soleTenant)) }
        return leases
    }
}
