/// The metrics of a node that leads partitions of durable prefixes.
public enum DurableMetrics {
    static var all: [Metric] { [partitions, rounds, stagedTransactions, staleTransactions] }

    public static let partitions = Metric(
        "martlet_cache_durable_partitions",
        .gauge,
        "The partitions of durable prefixes that this node leads."
    )
    public static let rounds = Metric(
        "martlet_cache_durable_rounds_total",
        .counter,
        labels: ["result"],
        "Groups of commands that this node ran on a durable partition: committed, read, repeated or failed."
    )
    public static let stagedTransactions = Metric(
        "martlet_cache_durable_open_transactions",
        .gauge,
        "Transactions on several partitions that have a record in a partition that this node leads."
    )
    public static let staleTransactions = Metric(
        "martlet_cache_durable_recoveries_total",
        .counter,
        "Attempts to finish a transaction on several partitions that its node has left open."
    )
}
