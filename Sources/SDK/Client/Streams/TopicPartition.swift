/// One partition of a topic.
public struct TopicPartition: Sendable, Hashable, Comparable, CustomStringConvertible {
    /// The topic's name.
    public var topic: String

    /// The partition's index, counted from 0.
    public var partition: Int32

    /// Creates a reference to a partition.
    ///
    /// - Parameters:
    ///   - topic: The topic's name.
    ///   - partition: The partition's index, counted from 0.
    public init(topic: String, partition: Int32) {
        self.topic = topic
        self.partition = partition
    }

    /// The partition in Kafka's notation, such as `orders-3`.
    public var description: String { "\(topic)-\(partition)" }

    /// Orders partitions by topic, and then by index.
    ///
    /// - Parameters:
    ///   - left: A partition.
    ///   - right: Another partition.
    /// - Returns: Whether `left` comes first.
    public static func < (left: Self, right: Self) -> Bool {
        (left.topic, left.partition) < (right.topic, right.partition)
    }
}

extension Dictionary where Key == TopicPartition {
    /// The entries grouped by topic and in order, as requests list them.
    var groupedByTopic: [(topic: String, partitions: [(index: Int32, value: Value)])] {
        [String: [Element]](grouping: self, by: \.key.topic).sorted { $0.key < $1.key }.map {
            ($0.key, $0.value.sorted { $0.key < $1.key }.map { ($0.key.partition, $0.value) })
        }
    }
}
