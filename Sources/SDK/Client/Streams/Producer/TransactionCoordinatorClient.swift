internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience
internal import NIOCore
internal import Synchronization

/// The requests of one transactional ID, which follow its coordinators through failovers.
///
/// All of them may be repeated. A request that still fails at its deadline throws a retryable error.
final class TransactionCoordinatorClient: Sendable {
    private struct Coordinator: Hashable {
        let key: String
        let isTransactional: Bool
    }

    /// The coordinators that are remembered; a producer rarely commits for more than one group.
    private static let coordinatorsMax = 100

    let transactionalID: String
    let retry: RetryControl
    private let client: StreamsClient
    private let configuration: ProducerConfiguration
    private let nodes = Mutex<[Coordinator: Int32]>([:])

    init(_ transactionalID: String, _ client: StreamsClient, _ configuration: ProducerConfiguration)
    {
        self.transactionalID = transactionalID
        self.configuration = configuration
        self.client = client
        retry = RetryControl(configuration, client.resilience.environment)
    }

    private var core: KafkaClient { client.core }
    private var own: Coordinator { Coordinator(key: transactionalID, isTransactional: true) }

    /// Whether the cluster has finalized `transaction.version` 2 (KIP-890).
    func usesVersion2() async throws -> Bool {
        guard configuration.allowsTransactionV2 else { return false }
        let request = APIVersionsRequest(
            clientSoftwareName: "martlet-swift",
            clientSoftwareVersion: "1"
        )
        let response: APIVersionsResponse = try await call(request, at: own, versionMax: 3) {
            $0.errorCode
        }
        return response.finalizedFeatures.contains {
            $0.name == "transaction.version" && $0.maxVersionLevel >= 2
        }
    }

    /// Gets a new epoch; without `current` it fences all other producers, with it none (KIP-360).
    func initialize(
        after current: ProducerIdentity?,
        within limit: Duration?
    ) async throws -> ProducerIdentity {
        let request = InitProducerIDRequest(
            transactionalID: ByteSlice(transactionalID),
            transactionTimeoutMs: Int32(
                clamping: configuration.transactionTimeout.wholeMilliseconds
            ),
            producerID: current?.id ?? -1,
            producerEpoch: current?.epoch ?? -1
        )
        let response: InitProducerIDResponse = try await call(
            request,
            at: own,
            versionMax: 5,
            within: limit
        ) {
            $0.errorCode
        }
        return ProducerIdentity(id: response.producerID, epoch: response.producerEpoch)
    }

    /// Adds partitions to a transaction, and stops retrying once `isOpen` says that it has ended.
    func add(_ addition: PartitionAddition, while isOpen: () -> Bool) async throws {
        let request = AddPartitionsToTxnRequest(
            transactionalID: ByteSlice(transactionalID),
            producerID: addition.identity.id,
            producerEpoch: addition.identity.epoch,
            topics: addition.partitions.groupedByTopic.map {
                .init(name: ByteSlice($0.topic), partitions: $0.partitions.map(\.index))
            }
        )
        // Later versions are for brokers.
        let _: AddPartitionsToTxnResponse = try await call(
            request,
            at: own,
            versionMax: 3,
            errorCode: { Self.worst($0.topics.flatMap(\.partitions).map(\.errorCode)) },
            retryingWhile: isOpen
        )
    }

    /// Adds offsets to a transaction, and stops retrying once `isOpen` says that it has ended.
    func commit(
        _ offsets: [TopicPartition: GroupOffset],
        for group: GroupMetadata,
        as identity: ProducerIdentity,
        isVersion2: Bool,
        while isOpen: () -> Bool
    ) async throws {
        if !isVersion2 {
            let addition = AddOffsetsToTxnRequest(
                transactionalID: ByteSlice(transactionalID),
                producerID: identity.id,
                producerEpoch: identity.epoch,
                groupID: ByteSlice(group.groupID)
            )
            let _: AddOffsetsToTxnResponse = try await call(
                addition,
                at: own,
                versionMax: 4,
                errorCode: { $0.errorCode },
                retryingWhile: isOpen
            )
        }
        let topics = offsets.groupedByTopic.map { topic, partitions in
            TxnOffsetCommitRequest.Topic(
                name: ByteSlice(topic),
                partitions: partitions.map { index, position in
                    TxnOffsetCommitRequest.Partition(
                        index: index,
                        committedOffset: position.offset,
                        committedLeaderEpoch: position.leaderEpoch ?? -1,
                        committedMetadata: ByteSlice(position.metadata)
                    )
                }
            )
        }
        let request = TxnOffsetCommitRequest(
            transactionalID: ByteSlice(transactionalID),
            groupID: ByteSlice(group.groupID),
            producerID: identity.id,
            producerEpoch: identity.epoch,
            generationID: group.generationID,
            memberID: ByteSlice(group.memberID),
            groupInstanceID: group.instanceID.map { ByteSlice($0) },
            topics: topics
        )
        let _: TxnOffsetCommitResponse = try await call(
            request,
            at: Coordinator(key: group.groupID, isTransactional: false),
            versionMax: isVersion2 ? 5 : 4,
            errorCode: { Self.worst($0.topics.flatMap(\.partitions).map(\.errorCode)) },
            retryingWhile: isOpen
        )
    }

    /// Commits or aborts, and returns the identity for the next transaction.
    func end(
        committing: Bool,
        as identity: ProducerIdentity,
        isVersion2: Bool,
        within limit: Duration?
    ) async throws -> ProducerIdentity {
        let request = EndTxnRequest(
            transactionalID: ByteSlice(transactionalID),
            producerID: identity.id,
            producerEpoch: identity.epoch,
            committed: committing
        )
        let response: EndTxnResponse = try await call(
            request,
            at: own,
            versionMax: isVersion2 ? 5 : 4,
            within: limit
        ) { $0.errorCode }
        guard response.producerID >= 0 else { return identity }
        return ProducerIdentity(id: response.producerID, epoch: response.producerEpoch)
    }

    /// The error that explains a response for many partitions.
    private static func worst(_ codes: [KafkaErrorCode]) -> KafkaErrorCode {
        let errors = codes.filter { $0 != KafkaErrorCode.none }
        let causes = errors.filter { $0 != .operationNotAttempted }
        return causes.first { !$0.isRetriable } ?? causes.first ?? errors.first
            ?? KafkaErrorCode.none
    }

    /// Repeats a request until it succeeds, fails for good, or `limit` or the delivery timeout has passed.
    ///
    /// The error's outcome is unknown if that of any attempt was.
    private func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at coordinator: Coordinator,
        versionMax: Int16,
        within limit: Duration? = nil,
        errorCode: (Response) -> KafkaErrorCode,
        retryingWhile isNeeded: () -> Bool = { true }
    ) async throws -> Response {
        let deadline = ContinuousClock.now + (limit ?? configuration.deliveryTimeout)
        var (failures, mayBeApplied) = (0, false)
        retry.recordCall()
        while true {
            var failure: MartletError
            do throws(KafkaClientError) {
                let node = try await locate(coordinator)
                let response: Response = try await core.call(
                    request,
                    at: node,
                    versionLimit: versionMax
                )
                try errorCode(response).check(about: "\(Request.api.name) for '\(coordinator.key)'")
                return response
            } catch {
                failure = MartletError(kafka: error)
            }
            try Task.checkCancellation()
            let isBusy = failure.kafkaError?.code == .concurrentTransactions
            if !isBusy, failure.isRetryable { nodes.withLock { $0[coordinator] = nil } }
            // A coordinator that loses its leadership cannot tell whether its last entries survive.
            let isLost = failure.isOutcomeUnknown
            mayBeApplied = mayBeApplied || isLost || (failure.isRetryable && failure.wasSent)
            failure.isOutcomeUnknown = mayBeApplied
            // A client that has shut down opens no connections.
            if client.isShuttingDown, !failure.wasSent { failure.isRetryable = false }
            failures += 1
            if failures > 1, !isBusy, failure.isRetryable { await core.switchDefaultBroker() }
            repeat {
                guard failure.isRetryable, ContinuousClock.now < deadline else { throw failure }
                let delay = isBusy ? RetryControl.markerDelay(failures) : retry.delay(failures)
                try await Task.sleep(for: Duration(max(delay, .milliseconds(1))))
                guard isNeeded() else { throw failure }
            } while isLost && !retry.acquire()
        }
    }

    private func locate(_ coordinator: Coordinator) async throws(KafkaClientError) -> Int32 {
        if let node = nodes.withLock({ $0[coordinator] }) { return node }
        let node = try await core.locateCoordinator(
            of: coordinator.key,
            isTransactional: coordinator.isTransactional
        )
        nodes.withLock { nodes in
            if nodes.count >= Self.coordinatorsMax { nodes = [:] }
            nodes[coordinator] = node
        }
        return node
    }
}
