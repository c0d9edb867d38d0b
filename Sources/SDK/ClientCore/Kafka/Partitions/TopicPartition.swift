/// One partition of a topic.
public struct TopicPartition: Sendable, Hashable {
    public var topic: String
    public var index: Int32

    public init(_ topic: String, _ index: Int32) {
        self.topic = topic
        self.index = index
    }

    var subject: String { "partition \(index) of '\(topic)'" }
}
