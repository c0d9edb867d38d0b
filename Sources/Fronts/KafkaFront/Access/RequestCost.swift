internal import MartletKafkaWire
internal import MartletNodeRuntime

extension KafkaAPI {
    /// Whether it makes an audited change that is no `AdminOperation`, which does its own auditing.
    var isAudited: Bool {
        switch self {
        case .deleteRecords, .deleteGroups, .offsetDelete, .electLeaders, .writeTxnMarkers,
            .alterShareGroupOffsets, .deleteShareGroupOffsets:
            return true
        default: return false
        }
    }
}

// A request's cost is known before it is decoded.
extension RequestCost {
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
