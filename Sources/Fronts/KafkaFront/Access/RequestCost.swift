internal import MartletKafkaWire
internal import MartletSessions

// A request's cost is known before it is decoded.
extension RequestCost {
    /// Whether the request makes an audited change that is no `AdminOperation`, which has its own limit.
    static func isAudited(_ request: InboundRequest) -> Bool {
        switch request.api {
        case .deleteRecords, .deleteGroups, .offsetDelete, .electLeaders, .writeTxnMarkers,
            .alterShareGroupOffsets, .deleteShareGroupOffsets:
            return true
        default: return false
        }
    }

    /// Nil for a request that precedes a login or has no known API.
    init?(of request: InboundRequest) {
        guard let api = request.api else { return nil }
        self.init(.control, billing: .paced)
        switch api {
        case .apiVersions, .saslHandshake, .saslAuthenticate: return nil
        case .produce:
            priority = request.byteCount > Limits.bulkRequestBytes ? .bulk : .interactive
            transfer = .write(byteCount: request.byteCount)
        case .fetch, .shareFetch: (priority, transfer) = (.bulk, .read)
        case .listOffsets, .offsetForLeaderEpoch, .describeProducers, .initProducerID,
            .addPartitionsToTxn, .addOffsetsToTxn:
            (priority, transfer) = (.interactive, .none)
        // Group membership, commits, metadata and administration.
        default: break
        }
    }
}
