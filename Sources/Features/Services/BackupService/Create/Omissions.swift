internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience
internal import Synchronization

/// The topics and keyspaces that a backup has given up on, so that it can save the others.
///
/// A topic is known by the group of its first partition, and the coordinators by the control group.
final class Omissions: Sendable {
    /// Thrown instead of the error with which a resource was given up.
    struct Omitted: Error {}

    /// How often a backup takes another cut because of one resource, and in all.
    private static let repeatsMax = (each: 5, all: 20)

    private let reasons = Mutex<[GroupID: String]>([:])

    /// The resources that have spoiled each cut, by its token.
    private let spoiled = Mutex<[UInt64: Set<GroupID>]>([:])

    /// How long a resource may keep failing: at first enough for elections, but not again for each of many.
    var timeout: Duration { isEmpty ? .seconds(10) : .seconds(2) }

    var isEmpty: Bool { reasons.withLock { $0.isEmpty } }

    subscript(group: GroupID) -> String? { reasons.withLock { $0[group] } }

    func add(_ group: GroupID, _ reason: String) {
        reasons.withLock { $0[group] = $0[group] ?? reason }
    }

    /// Throws `Interference` to have the cut repeated, or gives up on a resource that has spoiled too many.
    func spoil(_ cut: ClusterCut, by group: GroupID, _ cause: String) throws(Interference) {
        let mayRepeat = spoiled.withLock { (cuts: inout [UInt64: Set<GroupID>]) -> Bool in
            cuts[cut.session.token, default: []].insert(group)
            return cuts.values.count { $0.contains(group) } <= Self.repeatsMax.each
                && cuts.count <= Self.repeatsMax.all
        }
        guard mayRepeat else { return add(group, cause) }
        throw Interference(cause)
    }

    /// The tenant's topics that are neither unfinished nor given up.
    func remainingTopics(of tenant: TenantRecord, in image: MetadataImage) -> [TopicRecord] {
        image.topics(of: tenant).filter { !$0.isUnfinished && self[$0.firstGroup] == nil }
    }

    /// Repeats a read from the cluster until it succeeds, or throws `Omitted`; the store's errors pass.
    func read<Value>(
        _ group: GroupID,
        isTiered: Bool,
        _ body: () async throws -> Value
    ) async throws -> Value {
        var firstFailure: Runtime.Instant?
        func shouldRetry(_ error: any Error) -> Bool {
            guard error is ClientError || error is KafkaClientError else { return false }
            let since = firstFailure ?? .now
            firstFailure = since
            if since + timeout(after: error, isTiered: isTiered) < .now {
                add(group, CLIError(ofJob: error).cause)
            }
            return true
        }
        return try await Retry.run(backoff: ClusterAccess.backoff, while: { shouldRetry($0) }) {
            guard self[group] == nil else { throw Omitted() }
            do {
                return try await body()
            } catch KafkaClientError.refused(.unknownTopicOrPartition, let message) {
                // It was deleted, or is so new that a node has not heard of it.
                throw Interference(message)
            }
        }
    }

    /// Overload and slow reads from tiered storage are not faults of the resource.
    private func timeout(after error: any Error, isTiered: Bool) -> Duration {
        if isTiered, case KafkaClientError.refused(.kafkaStorageError, _) = error {
            return timeout * 30
        }
        if case KafkaClientError.timedOut = error { return timeout * 6 }
        return error.failureReason == .throttled ? timeout * 6 : timeout
    }
}

/// A change in the cluster that spoils one attempt at a copy.
struct Interference: Error {
    let cause: String

    init(_ cause: String) { self.cause = cause }
}

extension TopicRecord {
    var firstGroup: GroupID { partitions[0].group }
}
