internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A partition as share requests name it.
struct SharePartitionKey: Hashable, Comparable, Sendable {
    let topicID: KafkaUUID
    let index: Int32

    static func < (left: SharePartitionKey, right: SharePartitionKey) -> Bool {
        (left.topicID, left.index) < (right.topicID, right.index)
    }
}

/// The error of a share request, or of one of its partitions.
struct ShareError: Error, Sendable {
    let code: KafkaErrorCode
    var message: String?
    var leader: LeaderHint?

    init(_ code: KafkaErrorCode, _ message: String? = nil) {
        self.code = code
        self.message = message
    }

    /// Throws unless the IDs fit the commands in which they are stored.
    static func checkIDs(group: ByteSlice, member: ByteSlice? = nil) throws(ShareError) {
        let (groupMax, memberMax) = (ShareLimits.groupIDBytesMax, ShareLimits.memberIDBytesMax)
        guard (1...groupMax).contains(group.count) else {
            throw ShareError(.invalidRequest, "a share group needs an ID of 1 to \(groupMax) bytes")
        }
        guard (1...memberMax).contains(member?.count ?? 1) else {
            throw ShareError(.invalidRequest, "a member needs an ID of 1 to \(memberMax) bytes")
        }
    }
}

/// The member that sent a request, as the shards of its partitions see it.
struct ShareCaller: Sendable {
    var call: Call

    /// The group's stored ID.
    let group: ByteSlice
    let member: ByteSlice
    let settings: ShareGroupSettings
}

/// What ShareFetch and ShareAcknowledge have in common, with the acknowledgements validated.
struct ShareRequest: Sendable {
    /// The epochs that open and close a session.
    static let initialEpoch: Int32 = 0
    static let finalEpoch: Int32 = -1

    /// The fields that only ShareFetch has.
    struct Fetch: Sendable {
        let budget: ShareBudget
        let forgotten: [SharePartitionKey]
    }

    struct Partition: Sendable {
        let key: SharePartitionKey
        let acknowledgements: Result<[ShareAcknowledgement], ShareError>

        var hasAcknowledgements: Bool { (try? acknowledgements.get())?.isEmpty != true }
    }

    let group: ByteSlice
    let member: ByteSlice
    let epoch: Int32
    let isRenewal: Bool
    let partitions: [Partition]
    let fetch: Fetch?

    init(_ request: ShareFetchRequest) {
        (group, member) = (request.groupID ?? .empty, request.memberID ?? .empty)
        (epoch, isRenewal) = (request.shareSessionEpoch, request.isRenewAck)
        partitions = request.topics.flatMap { topic in
            topic.partitions.map {
                let key = SharePartitionKey(topicID: topic.topicID, index: $0.index)
                return Partition(key, $0.acknowledgementBatches, mayRenew: request.isRenewAck)
            }
        }
        fetch = Fetch(
            budget: ShareBudget(
                recordsMax: Int64(request.maxRecords),
                bytesMax: max(0, Int(request.maxBytes)),
                isExact: request.shareAcquireMode == 1
            ),
            forgotten: request.forgottenTopics.flatMap { topic in
                topic.partitions.map { SharePartitionKey(topicID: topic.topicID, index: $0) }
            }
        )
    }

    init(_ request: ShareAcknowledgeRequest) {
        (group, member) = (request.groupID ?? .empty, request.memberID ?? .empty)
        (epoch, isRenewal) = (request.shareSessionEpoch, request.isRenewAck)
        partitions = request.topics.flatMap { topic in
            topic.partitions.map {
                let key = SharePartitionKey(topicID: topic.topicID, index: $0.index)
                return Partition(key, $0.acknowledgementBatches, mayRenew: request.isRenewAck)
            }
        }
        fetch = nil
    }

    var hasAcknowledgements: Bool { partitions.contains(where: \.hasAcknowledgements) }

    /// What the request may acquire; nil if it only acknowledges, renews or closes its session.
    var budget: ShareBudget? {
        guard let budget = fetch?.budget, budget.recordsMax > 0, epoch != Self.finalEpoch,
            !isRenewal
        else { return nil }
        return budget
    }

    func validate() throws(ShareError) {
        try ShareError.checkIDs(group: group, member: member)
        guard partitions.map(\.key).repeated.isEmpty else {
            throw ShareError(.invalidRequest, "the request names a partition more than once")
        }
    }
}

/// The acknowledgements of consecutive offsets in a request.
protocol AcknowledgementField {
    var firstOffset: Int64 { get }
    var lastOffset: Int64 { get }
    var acknowledgeTypes: [Int8] { get }
}

extension ShareFetchRequest.AcknowledgementBatch: AcknowledgementField {}
extension ShareAcknowledgeRequest.AcknowledgementBatch: AcknowledgementField {}

extension ShareRequest.Partition {
    fileprivate init(
        _ key: SharePartitionKey,
        _ batches: [some AcknowledgementField],
        mayRenew: Bool
    ) {
        self.key = key
        acknowledgements = Result { () throws(ShareError) in
            try Self.parse(batches, mayRenew: mayRenew)
        }
    }

    /// Returns sorted, disjoint runs of equal acknowledgements.
    private static func parse(
        _ batches: [some AcknowledgementField],
        mayRenew: Bool
    ) throws(ShareError) -> [ShareAcknowledgement] {
        var runs: [ShareAcknowledgement] = []
        for batch in batches {
            var next = Offset(batch.firstOffset)
            guard next >= runs.last?.offsets.upperBound ?? .zero,
                batch.firstOffset <= batch.lastOffset, batch.lastOffset < RecordLimits.offsetMax
            else {
                throw ShareError(.invalidRequest, "acknowledgements must have ascending offsets")
            }
            let (length, types) = (batch.lastOffset - batch.firstOffset + 1, batch.acknowledgeTypes)
            guard types.count == 1 || types.count == length else {
                throw ShareError(
                    .invalidRequest,
                    "expected one acknowledgement type, or one per offset"
                )
            }
            for type in types {
                guard let kind = ShareAcknowledgement.Kind(rawValue: type),
                    kind != .renew || mayRenew
                else { throw ShareError(.invalidRequest, "invalid acknowledgement type \(type)") }
                let end = next + (types.count == 1 ? length : 1)
                if let last = runs.last, last.kind == kind, last.offsets.upperBound == next {
                    runs[runs.count - 1].offsets = last.offsets.lowerBound..<end
                } else {
                    runs.append(ShareAcknowledgement(next..<end, kind))
                }
                next = end
            }
        }
        guard runs.count <= ShareLimits.rangesPerCommandMax else {
            throw ShareError(
                .invalidRequest,
                "more acknowledgements than a member can hold records"
            )
        }
        return runs
    }
}
