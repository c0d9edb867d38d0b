/// A share group as administrators see it.
public struct DescribedShareGroup: Sendable, Equatable {
    /// The group's progress in one partition.
    public struct Partition: Sendable, Equatable {
        public let topic: String
        public let partition: Int32

        /// The first offset that is not finished; nil if the group has not read the partition.
        public let startOffset: Int64?

        /// The records from `startOffset` on that are not finished; nil if that is not known.
        public let lag: Int64?
    }

    public let state: String
    public let members: [DescribedGroup.Member]

    /// The partitions that the group has consumed or been assigned, in order.
    public let partitions: [Partition]

    /// Nil if a partition is unavailable, because a partial sum would understate the lag.
    public let lag: Int64?

    public var topics: [String] { Set(partitions.map(\.topic)).sorted() }

    public func startOffsets(in topic: String) -> [Int32: Int64] {
        partitions.filter { $0.topic == topic }.reduce(into: [:]) {
            $0[$1.partition] = $1.startOffset
        }
    }
}

/// One of a share group's settings.
public struct ShareGroupSetting: Sendable, Equatable {
    public let name: String
    public let value: String?
    public let isDefault: Bool
    public let documentation: String?
}
