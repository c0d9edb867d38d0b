internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime

/// The state of one call in its session half.
struct SessionCall {
    enum Route {
        /// The call's caller and keyspace are being resolved, so it has no executing half yet.
        case resolving
        case local(SlotID)
        case remote(ShardID)
    }

    let stream: StreamID
    let method: EtcdMethod
    let begun: Instant
    var route = Route.resolving

    /// Who pays for the call; nil until it is routed.
    var holder: BudgetHolder?

    /// The tenant whose window a write enters once its request is complete.
    ///
    /// Any sooner, headers alone could fill the window, which would then hold back their bodies.
    var writer: TenantID?
    var write: WriteWindows.Ticket?

    /// Whether a unary call has its request, or a stream its last one.
    var isRequestComplete = false

    /// Response bytes from another shard for which it has not been given credit.
    var uncreditedBytes = 0
}

extension GRPCMessageReader {
    /// A row of a durable partition can exceed `--max-request-bytes`, so `ImportHandler` limits imports.
    init(for call: SessionCall?, limit: Int) {
        let isImport = call?.method == .importKeyspace
        self.init(limit: isImport ? max(limit, RequestLimits.restoredMessageBytes) : limit)
    }
}
