extension Metric {
    /// The metrics of feature flags.
    public static var flags: [Metric] { [flagEvaluations, flagChanges, flagSubscribers] }

    public static let flagEvaluations = Metric(
        "martlet_flag_evaluations_total",
        .counter,
        labels: ["reason"],
        "Flags that this node evaluated: static, default, targeting_match, disabled, not_found or error."
    )
    public static let flagChanges = Metric(
        "martlet_flag_changes_total",
        .counter,
        labels: ["result"],
        "Requests to change a flag set: applied, unchanged, invalid or conflict."
    )
    public static let flagSubscribers = Metric(
        "martlet_flag_subscribers",
        .gauge,
        "Long polls that are waiting on this node for a flag set to change."
    )
}
