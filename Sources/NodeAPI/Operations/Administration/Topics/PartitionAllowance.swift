internal import MartletController

/// Limits the partitions that one request names to those that a cluster can hold.
///
/// The controller places all partitions of a topic before it accepts or rejects it, also in a dry run,
/// so without this limit a few bytes per topic would keep the home shard busy for hours.
struct PartitionAllowance {
    private var remaining = Controller.partitionsMax

    /// Takes a topic's partitions, or returns the error for that topic.
    mutating func take(_ count: Int) -> AdminError? {
        // The controller rejects other counts without any work.
        guard (1...Controller.partitionsOfTopicMax).contains(count) else { return nil }
        guard count <= remaining else {
            return AdminError(.tooManyPartitions(limit: Controller.partitionsMax))
        }
        remaining -= count
        return nil
    }
}
