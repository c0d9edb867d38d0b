/// The limits of share groups in a partition.
public enum ShareLimits {
    /// Share groups with progress in one partition; every snapshot contains all of them.
    public static let groupsPerPartitionMax = 1_000

    /// The highest `share.partition.max.record.locks`.
    ///
    /// It bounds a group's unfinished ranges in a partition, and so the cost of each command.
    public static let recordLocksMax = 10_000

    /// Kafka's default delivery limit; a group without a limit retries a record slowly after so many deliveries.
    public static let promptDeliveriesMax: Int16 = 5

    /// Bytes in a share group's ID, which every command contains.
    public static let groupIDBytesMax = 1_024

    /// Bytes in the stored form of that ID, which starts with its tenant's number.
    static let storedGroupIDBytesMax = groupIDBytesMax + 32

    /// Bytes in a member ID, which every lock contains; clients use 22 or 36.
    public static let memberIDBytesMax = 128

    /// Offset ranges in one command: an acknowledgement for each lock and a gap after each.
    public static let rangesPerCommandMax = 2 * recordLocksMax

    /// Batches and gaps that one acquisition examines, which bounds its time on the event loop.
    static let offerStepsMax = 4_096
}
