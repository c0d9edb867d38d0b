public import MartletBytes

/// What a consumer says to its assignor: Kafka's `ConsumerProtocolSubscription`.
///
/// For us a member's metadata is opaque but in three questions: whether a topic is in use, whether a
/// static member that comes back wants what it wanted before, and what a member wants that joins a
/// group of the consumer protocol.
public struct ConsumerSubscription: Sendable, Equatable {
    /// Sorted.
    public var topics: [ByteSlice]

    /// What it has and need not let go, by the topics' names; from version 1 on.
    public var owned: [TopicPartition] = []

    /// Nil if the bytes are no subscription.
    public init?(_ metadata: ByteSlice) {
        var reader = ByteReader(metadata)
        do throws(DecodeError) {
            let version = Int16(bigEndian: try reader.integer())
            guard version >= 0 else { return nil }
            topics = try reader.classicList(least: 2) { (reader) throws(DecodeError) in
                try reader.classicText()
            }
            .sorted()
            guard version >= 1 else { return }
            // Assignors say more, and not all as Kafka's do.
            owned = (try? reader.ownedPlaces()) ?? []
        } catch {
            return nil
        }
    }

    /// Sorted; nil if the bytes are no subscription.
    public static func topics(in metadata: ByteSlice) -> [ByteSlice]? {
        ConsumerSubscription(metadata)?.topics
    }

    /// Whether both want the same topics; if that cannot be known, whether they say the same.
    static func wantsTheSame(_ left: ByteSlice, _ right: ByteSlice) -> Bool {
        guard let former = topics(in: left), let latter = topics(in: right) else {
            return left == right
        }
        return former == latter
    }
}

/// What a consumer is given: Kafka's `ConsumerProtocolAssignment`.
struct ConsumerAssignment: Equatable {
    /// By the topics' names; sorted.
    var places: [TopicPartition]

    init(_ places: [TopicPartition]) { self.places = places.sorted() }

    /// Nil if the bytes are no assignment; no bytes are an empty one.
    init?(_ bytes: ByteSlice) {
        var reader = ByteReader(bytes)
        guard !bytes.isEmpty else {
            places = []
            return
        }
        do throws(DecodeError) {
            guard Int16(bigEndian: try reader.integer()) >= 0 else { return nil }
            places = try reader.classicPlaces().sorted()
        } catch {
            return nil
        }
    }

    /// In version 0, which every client reads and no later one adds to.
    var bytes: ByteSlice {
        var topics: [(name: ByteSlice, partitions: [Int32])] = []
        for place in places {
            if topics.last?.name != place.topic { topics.append((place.topic, [])) }
            topics[topics.count - 1].partitions.append(place.partition)
        }
        var writer = ByteWriter()
        writer.integer(Int16(0).bigEndian)
        writer.integer(Int32(topics.count).bigEndian)
        for topic in topics {
            writer.integer(Int16(clamping: topic.name.count).bigEndian)
            writer.slice(topic.name)
            writer.integer(Int32(topic.partitions.count).bigEndian)
            for partition in topic.partitions { writer.integer(partition.bigEndian) }
        }
        // Nothing for the assignor.
        writer.integer(Int32(-1).bigEndian)
        return writer.slice
    }
}

// Kafka's classic encoding: numbers big-endian, a text behind 16 bits of length, a list behind 32.
extension ByteReader {
    fileprivate mutating func classicText() throws(DecodeError) -> ByteSlice {
        try slice(Int(Int16(bigEndian: try integer())))
    }

    /// Each element takes `least` bytes at least, so the bytes bound their number.
    fileprivate mutating func classicList<Element>(
        least: Int,
        _ read: (inout ByteReader) throws(DecodeError) -> Element
    ) throws(DecodeError) -> [Element] {
        let count = Int(Int32(bigEndian: try integer()))
        guard count >= 0, count <= remaining / least else { throw .truncated }
        var elements: [Element] = []
        for _ in 0..<count { elements.append(try read(&self)) }
        return elements
    }

    /// A length of −1 stands for none.
    private mutating func skipClassicBytes() throws(DecodeError) {
        let count = Int(Int32(bigEndian: try integer()))
        if count > 0 { try skip(count) }
    }

    /// Behind the assignor's own bytes.
    fileprivate mutating func ownedPlaces() throws(DecodeError) -> [TopicPartition] {
        try skipClassicBytes()
        return try classicPlaces()
    }

    fileprivate mutating func classicPlaces() throws(DecodeError) -> [TopicPartition] {
        try classicList(least: 6) { (reader) throws(DecodeError) in
            let topic = try reader.classicText()
            return try reader.classicList(least: 4) { (reader) throws(DecodeError) in
                TopicPartition(topic: topic, partition: Int32(bigEndian: try reader.integer()))
            }
        }
        .flatMap { $0 }
    }
}
