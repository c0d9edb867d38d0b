internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Fetches from and acknowledges to one broker, in a share session that has one request at a time.
///
/// The broker releases a session's locks when its connection ends.
struct ShareSession {
    private enum AcknowledgeRequest {
        case outcomes

        /// These go alone, because a group that allows no renewal fails the whole request.
        case renewals

        /// The remaining outcomes, in the request that closes the session.
        case last
    }

    private static let fetchWait = Duration.milliseconds(500)
    private static let urgentFetchWait = Duration.milliseconds(50)
    private static let responseBytesMax: Int32 = 8 << 20

    /// Acquires at most `maxRecords` records instead of whole batches (KIP-1206).
    private static let recordLimitMode: Int8 = 1

    private let node: Int32
    private let context: ShareContext
    private let connection: DedicatedConnection

    /// The epoch of the next request; 0 while there is no session.
    private var epoch: Int32 = 0
    private var partitions: Set<SharePartition> = []

    init(node: Int32, _ context: ShareContext) {
        self.node = node
        self.context = context
        connection = DedicatedConnection(context.client.core)
    }

    /// Runs until the consumer closes or a request fails permanently.
    mutating func run() async throws {
        let node = node
        while true {
            try await context.state.wait {
                $0.isClosing || $0.hasAcknowledgements(for: node) || $0.grant(for: node) != nil
            }
            let isClosing = context.state.read { $0.isClosing }
            do {
                try await acknowledge(isClosing ? .last : .outcomes)
                if isClosing { return await end(because: "the consumer has closed") }
                try await acknowledge(.renewals)
                try await fetch()
            } catch {
                await end(because: Self.describe(error))
                if isClosing { return }
                try context.requireTransient(error)
            }
        }
    }

    /// Drops the session with its locks; the leader tracker paces the next attempt.
    private mutating func end(because reason: String) async {
        context.logger.debug(
            "share session has ended",
            metadata: ["broker": "\(node)", "error": "\(reason)"]
        )
        await connection.close()
        (epoch, partitions) = (0, [])
        let node = node
        let unsent = context.state.update { state in
            state.lose(nil, at: node)
            return state.beginAcknowledging(at: node)
        }
        context.reportFailure(of: unsent.outcomeCount, reason)
        context.state.update {
            $0.finishAcknowledging(unsent, at: node, confirmed: [], sentAt: .zero)
        }
    }

    private mutating func advanceEpoch() { epoch = epoch == .max ? 1 : epoch + 1 }

    private mutating func acknowledge(_ kind: AcknowledgeRequest) async throws {
        let (node, context) = (node, context)
        let sent = context.state.update { state in
            state.beginAcknowledging(at: node) { ($0 == .renew) == (kind == .renewals) }
        }
        let sentAt = context.clock.now
        var confirmed: Set<SharePartition> = []
        var reasons: [SharePartition: String] = [:]
        var commonReason = "the broker did not answer for the partition"
        defer {
            for partition in sent.partitions.keys where !confirmed.contains(partition) {
                let count = sent.outcomeCount(in: partition)
                context.reportFailure(of: count, reasons[partition] ?? commonReason)
            }
            context.state.update {
                $0.finishAcknowledging(sent, at: node, confirmed: confirmed, sentAt: sentAt)
            }
        }
        guard epoch > 0, kind == .last || !sent.isEmpty else { return }
        let response: ShareAcknowledgeResponse
        do {
            response = try await connection.call(request(kind, sent), at: node)
            try response.errorCode.check(response.errorMessage, about: subject)
        } catch {
            commonReason = Self.describe(error)
            throw error
        }
        advanceEpoch()
        for topic in response.topics {
            for answer in topic.partitions {
                let partition = SharePartition(topicID: topic.topicID, index: answer.index)
                if answer.errorCode == KafkaErrorCode.none {
                    confirmed.insert(partition)
                } else {
                    reasons[partition] = answer.errorMessage ?? "\(answer.errorCode)"
                }
            }
        }
    }

    private func request(
        _ kind: AcknowledgeRequest,
        _ sent: Acknowledgements
    ) -> ShareAcknowledgeRequest {
        let topics = Dictionary(grouping: sent.partitions.keys.sorted(), by: \.topicID).map {
            topic in
            ShareAcknowledgeRequest.Topic(
                topicID: topic.key,
                partitions: topic.value.map { partition in
                    let batches = sent.ranges(in: partition).map {
                        ShareAcknowledgeRequest.AcknowledgementBatch(
                            firstOffset: $0.offsets.lowerBound,
                            lastOffset: $0.offsets.upperBound,
                            acknowledgeTypes: [$0.type.rawValue]
                        )
                    }
                    return .init(index: partition.index, acknowledgementBatches: batches)
                }
            )
        }
        return ShareAcknowledgeRequest(
            groupID: ByteSlice(context.configuration.group),
            memberID: ByteSlice(context.memberID),
            shareSessionEpoch: kind == .last ? -1 : epoch,
            isRenewAck: kind == .renewals,
            topics: topics
        )
    }

    private mutating func fetch() async throws {
        let (node, context) = (node, context)
        guard let grant = context.state.update({ $0.beginFetch(at: node) }) else { return }
        var result: ShareFetchResult?
        defer {
            let now = context.clock.now
            context.state.update { $0.finishFetch(at: node, result, now: now) }
        }
        let wait = grant.isUrgent ? Self.urgentFetchWait : Self.fetchWait
        let response: ShareFetchResponse = try await connection.call(
            request(grant, wait: wait),
            at: node,
            heldFor: wait
        )
        try response.errorCode.check(response.errorMessage, about: subject)
        advanceEpoch()
        partitions = grant.partitions
        result = try receive(response)
    }

    private func request(_ grant: ShareState.Grant, wait: Duration) -> ShareFetchRequest {
        let added = Dictionary(grouping: grant.partitions.subtracting(partitions), by: \.topicID)
        let removed = Dictionary(grouping: partitions.subtracting(grant.partitions), by: \.topicID)
        return ShareFetchRequest(
            groupID: ByteSlice(context.configuration.group),
            memberID: ByteSlice(context.memberID),
            shareSessionEpoch: epoch,
            maxWaitMs: Int32(wait.wholeMilliseconds),
            minBytes: 1,
            maxBytes: Self.responseBytesMax,
            maxRecords: Int32(grant.recordsMax),
            batchSize: Int32(grant.recordsMax),
            shareAcquireMode: Self.recordLimitMode,
            topics: added.map {
                .init(topicID: $0.key, partitions: $0.value.map { .init(index: $0.index) })
            },
            forgottenTopics: removed.map {
                .init(topicID: $0.key, partitions: $0.value.map(\.index))
            }
        )
    }

    private func receive(_ response: ShareFetchResponse) throws -> ShareFetchResult {
        var result = ShareFetchResult()
        let lockMilliseconds = response.acquisitionLockTimeoutMs
        result.lockDuration = lockMilliseconds > 0 ? .milliseconds(lockMilliseconds) : nil
        let names = context.state.read { $0.topicNames }
        for topic in response.topics {
            for answer in topic.partitions {
                let partition = SharePartition(topicID: topic.topicID, index: answer.index)
                if let name = names[topic.topicID] { try trackOutage(answer, of: name) }
                guard let name = names[topic.topicID], !answer.errorCode.isRetriable,
                    answer.errorCode != .fencedStateEpoch
                else {
                    context.state.update {
                        // Unreadable records do not end the locks on the records before them.
                        if answer.errorCode == .kafkaStorageError {
                            $0.forgetLeader(of: [partition], at: node)
                        } else {
                            $0.lose([partition], at: node)
                        }
                    }
                    result.isPartial = true
                    continue
                }
                try answer.errorCode.check(answer.errorMessage, about: "records of '\(name)'")
                try result.add(answer, of: partition, topic: name)
            }
        }
        return result
    }

    /// Only storage errors count: a response omits the partitions that have recovered but have no records.
    private func trackOutage(_ answer: ShareFetchResponse.Partition, of topic: String) throws {
        let partition = TopicPartition(topic: topic, partition: answer.index)
        guard answer.errorCode == .kafkaStorageError else {
            return context.outages.recordSuccess(of: partition)
        }
        let error = answer.errorCode.fetchError(of: "partition \(answer.index) of '\(topic)'")
        try context.outages.recordFailure(of: partition, error, context)
    }

    private static func describe(_ error: any Error) -> String {
        (error as? KafkaClientError).map { MartletError(kafka: $0).message } ?? "\(error)"
    }

    private var subject: String { "share group '\(context.configuration.group)'" }
}
