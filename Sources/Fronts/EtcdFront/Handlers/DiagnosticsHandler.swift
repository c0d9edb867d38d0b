public import MartletController
internal import MartletEtcdWire
internal import MartletGroups
public import MartletModel

/// Collects the reports of all members, reduced to `tenant` unless that is nil.
///
/// It must call `reply` exactly once, on any thread, with nil if too many collections are running.
public typealias ReportCollector =
    @Sendable (
        _ request: CollectReportsRequest,
        _ tenant: TenantID?,
        _ reply: @escaping @Sendable (CollectReportsResponse?) -> Void
    ) -> Void

/// The Diagnostics service, which runs on the home shard and authorizes calls for the `ReportCollector`.
///
/// It reads the current users if it can. Without a quorum it trusts this node's, as `DescribeHealth` does.
final class DiagnosticsHandler: CallHandler {
    /// The sections that a tenant's admin may request.
    private static let tenantSections: Set = ["traffic", "traffic-history", "conditions"]

    /// How long a call waits for its linearizable read.
    private static let readNanosecondsMax: UInt64 = 1_000_000_000

    private let calls: ActiveCalls
    private let context: ShardContext
    private let responses: ResponseWriter
    private var reading = SlotMap<(request: CollectReportsRequest, deadline: Instant)>()

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) {
        self.calls = calls
        self.responses = responses
        context = calls.context
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard call.group == .defaultKeyspace else {
            return calls.fail(call, ErrorMapping.reportsInKeyspace)
        }
        guard let request: CollectReportsRequest = calls.decode(call, message) else { return }
        guard context.hasLeader(.defaultKeyspace) else { return collect(call, request) }
        reading.insert((request, context.now + Self.readNanosecondsMax), for: call.id)
        calls.requestRead(call, of: .defaultKeyspace)
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        if let read = reading.remove(call.id) { collect(call, read.request) }
    }

    func release(_ call: Call) { reading.remove(call.id) }

    func tick() {
        for id in reading.ids {
            guard let read = reading[id], context.now >= read.deadline, let call = calls[id] else {
                continue
            }
            reading.remove(id)
            collect(call, read.request)
        }
    }

    private func collect(_ call: Call, _ request: CollectReportsRequest) {
        guard context.shard.metadata?.isFounded == true else {
            return calls.fail(call, ErrorMapping.noLeader)
        }
        guard calls.authorize(call) else { return }
        let authority = calls.authority(of: call)
        let isTenantRequest =
            authority.isTenantAdmin && !authority.isClusterAdmin
            && !request.sections.isEmpty && Self.tenantSections.isSuperset(of: request.sections)
        guard isTenantRequest || calls.requireRoot(call, in: .defaultKeyspace) else { return }
        guard let collector = context.settings.reportCollector else {
            return calls.reply(call, CollectReportsResponse(source: context.shard.node.number))
        }
        let reply = context.callback { [calls, responses] (response: CollectReportsResponse?) in
            guard let response else { return calls.fail(call, ErrorMapping.tooManyRequests) }
            if calls.isActive(call) { responses.reply(call, response) }
        }
        collector(request, isTenantRequest ? authority.identity.tenant : nil, reply)
    }
}
