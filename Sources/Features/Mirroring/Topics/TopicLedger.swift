internal import MartletClientCore
internal import MartletModel

/// What reports and promotions need to know about how a mirror copies a topic.
struct TopicNotes: Codable, Equatable, Sendable {
    /// The mirror's topics, by which a report finds those that have no copy yet; nil if it is too long.
    var selection: NameFilter?

    /// The mirror's keyspace rules, for the same purpose.
    var keyspaces: [String]?

    /// The settings that the promotion applies.
    var deferred: [String: String] = [:]

    /// The names of the settings that the target has rejected.
    var rejected: [String] = []

    /// The mirror's topics and keyspaces that it cannot start to copy, which may have no record of their own.
    var unstarted: String?
}

/// What a mirror last knew about a source partition, for reports while the source is unreachable.
struct PartitionStatus: StoredJSON, Equatable {
    /// The group in whose offset metadata it is stored.
    static let group = "martlet-mirror-status"

    var version = 1
    var sourceEnd: Int64

    /// A source offset that the copy has reached; after a promotion, the copy's own end no longer tells.
    var copied: Int64?

    /// When the source reported that end, in milliseconds since 1970.
    var time: Int64
    var isTranslated: Bool
    var problem: String?

    /// Whether the problem needs an operator; nil without one, and from older mirrors.
    var isBlocked: Bool?
    var hasDiverged = false

    /// True if the source may have compacted tombstones that were never copied.
    var mayLackTombstones: Bool?

    /// Only in a topic's first partition.
    var notes: TopicNotes?

    /// In the first partition of a translated copy: its topic ID, until it is promoted.
    ///
    /// It is for the target's health check, which may run on a node that lacks the checkpoints.
    var unpromotedID: String?

    var isValid: Bool { [sourceEnd, copied ?? 0, time].allSatisfy(\.isPosition) }

    /// Ends the target's health check of a translated copy.
    static func notePromotion(of topic: String, on target: any KafkaCluster) async throws {
        let first = TopicPartition(topic, 0)
        guard let stored = try await target.groupOffsets(group, in: first)[first],
            var status = PartitionStatus(decoding: stored.metadata ?? .empty),
            status.unpromotedID != nil
        else { return }
        status.unpromotedID = nil
        let offset = GroupOffset(offset: stored.offset, metadata: try status.encoded)
        try await target.commitOffsets([first: offset], group)
    }
}

/// The state of a partition that is copied with transactions; it is committed with the records.
struct PartitionCheckpoint: StoredJSON, Equatable {
    /// The group whose offset is the position in the source, and whose offset metadata is this value.
    static let group = "martlet-mirror-checkpoints"

    var version = 1

    /// The identities of both topics.
    var source: String
    var target: String
    var map: OffsetMap
    var lastRecord: RecordFingerprint?
    var isPromoted = false

    /// True in a topic's first partition once the promotion has applied `TopicNotes.deferred`.
    var hasFinalSettings: Bool?

    var isValid: Bool { lastRecord?.offset.isPosition ?? true }

    static func decode(_ stored: GroupOffset) throws -> PartitionCheckpoint {
        guard let checkpoint = PartitionCheckpoint(decoding: stored.metadata ?? .empty) else {
            throw MirrorError.blocked(
                "the checkpoint in group '\(group)' was changed, or is from a newer version of Martlet"
            )
        }
        return checkpoint
    }
}

/// The state of all mirrored topics that the target keeps in its two groups.
struct TopicLedger: Sendable {
    /// What a topic on the target is to a mirror.
    enum Role: Equatable {
        /// A copy of the source with this identity.
        case copy(of: String, isTranslated: Bool)
        case promoted(isTranslated: Bool)
        case unrelated
    }

    let statuses: [TopicPartition: PartitionStatus]
    private let stored: [TopicPartition: GroupOffset]

    init(on target: any KafkaCluster) async throws {
        statuses = try await target.groupOffsets(PartitionStatus.group).compactMapValues {
            PartitionStatus(decoding: $0.metadata ?? .empty)
        }
        stored = try await target.groupOffsets(PartitionCheckpoint.group)
    }

    /// A topic's checkpoints by partition, without those of a deleted topic of the same name.
    func checkpoints(
        of topic: TopicDescription
    ) throws -> [Int32: (copied: Int64, state: PartitionCheckpoint)] {
        var found: [Int32: (copied: Int64, state: PartitionCheckpoint)] = [:]
        for partition in topic.partitions {
            guard let offset = stored[partition] else { continue }
            let state = try PartitionCheckpoint.decode(offset)
            if state.target == topic.identity { found[partition.index] = (offset.offset, state) }
        }
        return found
    }

    /// How far a promoted topic's partitions were copied; nil if an older version did not record it.
    func finalPositions(of topic: TopicDescription) throws -> [Int32: Int64]? {
        var found = try checkpoints(of: topic).mapValues { max(0, $0.copied) }
        for partition in topic.partitions where found[partition.index] == nil {
            found[partition.index] = statuses[partition]?.copied
        }
        return found.isEmpty ? nil : found
    }

    /// Stores the positions of imported copies before their promotion.
    ///
    /// A status also tells a mirror that the topic is promoted, and not somebody else's.
    static func recordPositions(
        of copies: [MirrorReport.Copy],
        on target: any KafkaCluster
    ) async throws {
        guard !copies.isEmpty else { return }
        let stored = try await target.groupOffsets(PartitionStatus.group)
        var offsets: [TopicPartition: GroupOffset] = [:]
        for copy in copies {
            // The source may have partitions that the copy lacks.
            for position in copy.positions where position.partition == 0 || position.copied > 0 {
                let partition = TopicPartition(copy.name, position.partition ?? 0)
                var status =
                    PartitionStatus(decoding: stored[partition]?.metadata ?? .empty)
                    ?? PartitionStatus(sourceEnd: 0, time: 0, isTranslated: false)
                guard status.copied != position.copied else { continue }
                status.copied = position.copied
                offsets[partition] = GroupOffset(
                    offset: position.copied,
                    metadata: try status.encoded
                )
            }
        }
        if !offsets.isEmpty { try await target.commitOffsets(offsets, PartitionStatus.group) }
    }

    func notes(of topic: String) -> TopicNotes {
        statuses[TopicPartition(topic, 0)]?.notes ?? TopicNotes()
    }

    /// Records why a copy has no copiers, which would store its status.
    func record(
        _ problem: CopyProblem,
        of topic: TopicDescription,
        on target: any KafkaCluster
    ) async throws {
        guard case .copy(let origin, let isTranslated) = try role(of: topic),
            origin.hasPrefix(TopicDescription.identityPrefix)
        else { return }
        let first = TopicPartition(topic.name, 0)
        var status =
            statuses[first]
            ?? PartitionStatus(sourceEnd: 0, time: wallTime(), isTranslated: isTranslated)
        (status.problem, status.isBlocked) = (problem.text, problem.isBlocking)
        guard status != statuses[first] else { return }
        let stored = try await target.groupOffsets(PartitionStatus.group, in: first)[first]
        let offset = GroupOffset(offset: stored?.offset ?? 0, metadata: try status.encoded)
        try await target.commitOffsets([first: offset], PartitionStatus.group)
    }

    func role(of topic: TopicDescription) throws -> Role {
        if let failure = topic.failure { throw failure }
        if let source = topic.importSource { return .copy(of: source, isTranslated: false) }
        let states = try checkpoints(of: topic).values.map(\.state)
        if states.contains(where: \.isPromoted) { return .promoted(isTranslated: true) }
        if let state = states.first { return .copy(of: state.source, isTranslated: true) }
        return topic.partitions.contains { statuses[$0]?.isTranslated == false }
            ? .promoted(isTranslated: false) : .unrelated
    }
}

extension MirrorError {
    static let topicExists = MirrorError.blocked(
        "the target has a topic of this name that is not a mirror: delete it there, or exclude it"
    )

    static let topicReplaced = MirrorError.blocked(
        "the target is a copy of another topic, so the source's was deleted and created again or is in "
            + "another cluster: promote the copy, or delete it to copy the new topic"
    )

    static let topicMissing = MirrorError.blocked("the source has no such topic")

    static let missedTombstones = MirrorError.blocked(
        "it was not copied for longer than delete.retention.ms, so the copy may keep deleted keys: delete it "
            + "to copy the topic again"
    )

    static func lost(_ offsets: Range<Int64>) -> MirrorError {
        .blocked(
            "the source deleted offsets \(offsets.lowerBound) to \(offsets.upperBound - 1) before they "
                + "were copied: continue without them with --skip-lost-records"
        )
    }

    static func truncated(at offset: Int64) -> MirrorError {
        .diverged(
            "the source's log was truncated or rewritten before offset \(offset), which is copied: "
                + "promote the copy, or delete it to copy the topic again"
        )
    }
}
