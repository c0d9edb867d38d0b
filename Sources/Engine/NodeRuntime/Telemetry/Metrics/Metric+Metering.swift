extension Metric {
    /// The metrics of the audit and usage topics' writer.
    public static var metering: [Metric] {
        [auditEventsPending, auditEventsDropped, usageRecordsPending]
    }

    public static let auditEventsPending = Metric(
        "martlet_audit_events_pending",
        .gauge,
        "Audit events of this node that are not committed to the audit topic yet."
    )
    public static let auditEventsDropped = Metric(
        "martlet_audit_events_dropped_total",
        .counter,
        "Audit events that this node dropped because they exceeded a limit."
    )
    public static let usageRecordsPending = Metric(
        "martlet_usage_records_pending",
        .gauge,
        "Usage records of this node that are not committed to the usage topic yet."
    )
}
