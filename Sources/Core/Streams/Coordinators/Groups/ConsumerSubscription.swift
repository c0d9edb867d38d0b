public import MartletModel

/// Kafka's `ConsumerProtocolSubscription`.
///
/// Member metadata is decoded only to check whether a topic is in use, to compare a returning
/// static member's subscription, and to migrate members to the consumer protocol.
public struct ConsumerSubscription: Sendable, Equatable {
    /// The subscribed topic names, sorted.
    public var topics: [ByteSlice]

    /// The partitions that the member owns, by topic name (version 1 and later).
    public var owned: [TopicPartition] = []

    /// Decodes a subscription, or returns nil if it is malformed.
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
            // Third-party assignors may encode the remaining fields differently.
            owned = (try? reader.ownedPlaces()) ?? []
        } catch {
            return nil
        }
    }

    /// Returns the sorted topic names, or nil if the metadata is malformed.
    public static func topics(in metadata: ByteSlice) -> [ByteSlice]? {
        ConsumerSubscription(metadata)?.topics
    }

    /// Compares the subscribed topics, or the raw bytes if either side is malformed.
    static func wantsTheSame(_ left: ByteSlice, _ right: ByteSlice) -> Bool {
        guard let former = topics(in: left), let latter = topics(in: right) else {
            return left == right
        }
        return former == latter
    }
}

/// Kafka's `ConsumerProtocolAssignment`.
struct ConsumerAssignment: Equatable {
    /// The partitions, sorted by topic name and index.
    var places: [TopicPartition]

    init(_ places: [TopicPartition]) { self.places = places.sorted() }

    /// Decodes an assignment, or returns nil if it is malformed; empty input assigns nothing.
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

    /// The version 0 encoding, which every client reads; later versions add no fields.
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
        // The user data is null.
        writer.integer(Int32(-1).bigEndian)
        return writer.slice
    }
}

// Reads Kafka's non-flexible encoding: big-endian, with 16-bit string and 32-bit array lengths.
extension ByteReader {
    fileprivate mutating func classicText() throws(DecodeError) -> ByteSlice {
        try slice(Int(Int16(bigEndian: try integer())))
    }

    /// Reads an array; `least` is the minimum element size in bytes, which bounds the count.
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

    /// Skips the user data and reads the owned partitions.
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
