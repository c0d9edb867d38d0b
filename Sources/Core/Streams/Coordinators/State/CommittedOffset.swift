public import MartletModel

/// A consumer's position in one partition, as submitted for commit.
public struct OffsetCommit: Sendable, Equatable {
    public var place: TopicPartition
    public var offset: Offset

    /// The leader epoch of the last consumed record (KIP-320).
    public var leaderEpoch: LeaderEpoch

    /// Opaque client data of at most `CoordinatorLimits.storedMetadataBytesMax` bytes.
    public var metadata: ByteSlice

    public init(
        place: TopicPartition,
        offset: Offset,
        leaderEpoch: LeaderEpoch = .none,
        metadata: ByteSlice = .empty
    ) {
        self.place = place
        self.offset = offset
        self.leaderEpoch = leaderEpoch
        self.metadata = metadata
    }
}

public struct CommittedOffset: Sendable, Equatable {
    public var offset: Offset
    public var leaderEpoch: LeaderEpoch
    public var metadata: ByteSlice

    /// The group's time when it was committed.
    public var time: GroupTime

    /// The sequence number of the command that wrote the offset; the higher one wins.
    public var order: UInt64
}

/// The offsets of one group, by topic and partition.
public struct OffsetTable: Sendable, Equatable {
    private var byTopic: [ByteSlice: [Int32: CommittedOffset]] = [:]
    public private(set) var count = 0

    /// The estimated memory of the offsets, in bytes.
    private(set) var footprint = 0

    public var isEmpty: Bool { count == 0 }

    public func offset(of place: TopicPartition) -> CommittedOffset? {
        byTopic[place.topic]?[place.partition]
    }

    func hasOffsets(in topic: ByteSlice) -> Bool { byTopic[topic] != nil }

    /// All offsets, sorted by topic and partition.
    public var sorted: [PlacedOffset] {
        byTopic.keys.sorted().flatMap { topic in
            byTopic[topic, default: [:]].sorted { $0.key < $1.key }
                .map { partition, offset in
                    let place = TopicPartition(topic: topic, partition: partition)
                    return PlacedOffset(place: place, offset: offset)
                }
        }
    }

    /// The partitions of a topic that have an offset.
    public func partitions(of topic: ByteSlice) -> [Int32] {
        byTopic[topic, default: [:]].keys.sorted()
    }

    /// Sets an offset, copying its bytes so that the request's buffer is not retained.
    mutating func set(_ place: TopicPartition, to offset: CommittedOffset) {
        var offset = offset
        offset.metadata = offset.metadata.compacted
        if byTopic[place.topic] == nil {
            byTopic[place.topic.compacted] = [:]
            footprint += Footprint.offsetTable + place.topic.count
        }
        if let old = byTopic[place.topic]?.updateValue(offset, forKey: place.partition) {
            footprint += offset.metadata.count - old.metadata.count
        } else {
            count += 1
            footprint += Footprint.offset + offset.metadata.count
        }
    }

    mutating func remove(_ place: TopicPartition) {
        guard let old = byTopic[place.topic]?.removeValue(forKey: place.partition) else { return }
        footprint -= Footprint.offset + old.metadata.count
        count -= 1
        guard byTopic[place.topic]?.isEmpty == true else { return }
        byTopic[place.topic] = nil
        footprint -= Footprint.offsetTable + place.topic.count
    }
}

public struct PlacedOffset: Sendable, Equatable {
    public var place: TopicPartition
    public var offset: CommittedOffset
}
