extension Metric {
    /// The metrics of the service catalogue and its DNS listeners.
    public static var discovery: [Metric] {
        [serviceRegistrations, serviceHeartbeats, dnsResponses, dnsTruncated, dnsDropped]
    }

    public static let serviceRegistrations = Metric(
        "martlet_service_registrations_total",
        .counter,
        "Service instances registered through this node."
    )
    public static let serviceHeartbeats = Metric(
        "martlet_service_heartbeats_total",
        .counter,
        labels: ["result"],
        "Heartbeats of service instances: renewed, expired (it came too late) or replaced."
    )
    public static let dnsResponses = Metric(
        "martlet_dns_responses_total",
        .counter,
        labels: ["transport", "code"],
        "DNS responses, by transport (udp or tcp) and response code."
    )
    public static let dnsTruncated = Metric(
        "martlet_dns_truncated_total",
        .counter,
        "UDP responses that told the client to retry over TCP."
    )
    public static let dnsDropped = Metric(
        "martlet_dns_dropped_total",
        .counter,
        "DNS messages that got no response, because they were not queries or the node was overloaded."
    )
}
