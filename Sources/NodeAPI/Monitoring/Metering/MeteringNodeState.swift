internal import MartletController
internal import MartletNodeRuntime
internal import Synchronization

/// What the metering fronts of one node share: usage on its way to the home shard, and the writer's state.
final class MeteringNodeState: Sendable {
    typealias Sample = (minute: Int64, tenant: TenantID, usage: TenantUsage)

    private let state = Mutex<(samples: [Sample], isWriting: Bool)>(([], false))
    let services: ServiceMeter?

    init(services: ServiceMeter? = nil) { self.services = services }

    /// Whether any shard has collected something that is not committed yet.
    var hasUnwrittenRecords: Bool { state.withLock { $0.isWriting || !$0.samples.isEmpty } }

    /// The home shard takes the samples at its next tick.
    func add(_ samples: [Sample]) { state.withLock { $0.samples += samples } }

    /// Removes the samples; they count as unwritten until `setWriting(false)`.
    func takeSamples() -> [Sample] {
        state.withLock { state in
            defer { state.samples = [] }
            if !state.samples.isEmpty { state.isWriting = true }
            return state.samples
        }
    }

    func setWriting(_ isWriting: Bool) { state.withLock { $0.isWriting = isWriting } }
}
