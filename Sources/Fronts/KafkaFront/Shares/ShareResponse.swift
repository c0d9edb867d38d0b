internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Records that a member has acquired in one partition.
struct ShareDelivery: Sendable {
    let ranges: [ShareRange]

    /// The batches that contain them, which are slices of the log's memory or of a disk read.
    let batches: [StoredBatch]

    var byteCount: Int { batches.reduce(0) { $0 + $1.byteCount } }
}

/// Collects the results of a share request's partitions, and encodes them for either API.
struct ShareResponse {
    struct Partition {
        var acknowledgeError: ShareError?
        var fetchError: ShareError?
        var delivery: ShareDelivery?
    }

    var error: ShareError?
    var lockMilliseconds: Int32 = 0
    private var resultsByKey: [SharePartitionKey: Partition] = [:]

    init(error: ShareError? = nil) { self.error = error }

    /// A partition appears in the response once it has been assigned to.
    subscript(key: SharePartitionKey) -> Partition {
        get { resultsByKey[key] ?? Partition() }
        set { resultsByKey[key] = newValue }
    }

    var fetchResponse: ShareFetchResponse {
        var response = ShareFetchResponse(
            errorCode: error?.code ?? .none,
            errorMessage: error?.message,
            acquisitionLockTimeoutMs: lockMilliseconds
        )
        for key in resultsByKey.keys.sorted() {
            let result = self[key]
            var partition = ShareFetchResponse.Partition(
                index: key.index,
                errorCode: result.fetchError?.code ?? .none,
                errorMessage: result.fetchError?.message,
                acknowledgeErrorCode: result.acknowledgeError?.code ?? .none,
                acknowledgeErrorMessage: result.acknowledgeError?.message
            )
            let leader = result.fetchError?.leader ?? result.acknowledgeError?.leader
            leader?.apply(to: &partition.currentLeader, &response.nodeEndpoints)
            for batch in result.delivery?.batches ?? [] {
                partition.records.append(batch.stamp)
                partition.records.append(batch.unstamped)
            }
            partition.acquiredRecords = (result.delivery?.ranges ?? []).map {
                ShareFetchResponse.AcquiredRecords(
                    firstOffset: $0.offsets.lowerBound.number,
                    lastOffset: $0.offsets.upperBound.number - 1,
                    deliveryCount: $0.deliveryCount
                )
            }
            if response.topics.last?.topicID != key.topicID {
                response.topics.append(ShareFetchResponse.Topic(topicID: key.topicID))
            }
            response.topics[response.topics.count - 1].partitions.append(partition)
        }
        return response
    }

    var acknowledgeResponse: ShareAcknowledgeResponse {
        var response = ShareAcknowledgeResponse(
            errorCode: error?.code ?? .none,
            errorMessage: error?.message,
            acquisitionLockTimeoutMs: lockMilliseconds
        )
        for key in resultsByKey.keys.sorted() {
            let error = self[key].acknowledgeError
            var partition = ShareAcknowledgeResponse.Partition(
                index: key.index,
                errorCode: error?.code ?? .none,
                errorMessage: error?.message
            )
            error?.leader?.apply(to: &partition.currentLeader, &response.nodeEndpoints)
            if response.topics.last?.topicID != key.topicID {
                response.topics.append(ShareAcknowledgeResponse.Topic(topicID: key.topicID))
            }
            response.topics[response.topics.count - 1].partitions.append(partition)
        }
        return response
    }

    func send(to call: Call, _ context: HandlerContext) {
        guard call.api == .shareFetch else { return context.reply(acknowledgeResponse, to: call) }
        context.reply(fetchResponse, to: call)
    }
}

extension ShareFetchResponse.LeaderIDAndEpoch: LeaderField {}
extension ShareAcknowledgeResponse.LeaderIDAndEpoch: LeaderField {}
extension ShareFetchResponse.NodeEndpoint: EndpointField {}
extension ShareAcknowledgeResponse.NodeEndpoint: EndpointField {}
