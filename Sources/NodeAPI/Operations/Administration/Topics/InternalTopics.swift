internal import MartletKafkaWire
public import MartletModel

/// The names of Kafka's internal topics, which cannot be created.
///
/// Their contents live in the coordinators and the control group. An ordinary topic with one of these names
/// would look to a lag monitor like a cluster in which no consumer commits.
public enum InternalTopics {
    public static let metadata: ByteSlice = "__cluster_metadata"

    private static let names: [ByteSlice] = [
        "__consumer_offsets", "__transaction_state", "__share_group_state", metadata,
    ]

    /// The error for creating a topic with this name, or nil if the name is not reserved.
    static func rejection(of name: ByteSlice) -> AdminError? {
        guard names.contains(name) else { return nil }
        return AdminError(
            name == metadata ? .invalidRequest : .invalidTopicException,
            "'\(name)' is reserved for an internal topic of Kafka: choose another name, and use the "
                + "Admin API to read offsets and transactions"
        )
    }
}
