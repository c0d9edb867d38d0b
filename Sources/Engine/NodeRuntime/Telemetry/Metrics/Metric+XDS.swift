extension Metric {
    /// The metrics of a node that has an xDS listener.
    public static var xds: [Metric] {
        [xdsStreams, xdsStreamErrors, xdsResponses, xdsNACKs, xdsCertificates]
    }

    public static let xdsStreams = Metric(
        "martlet_xds_streams",
        .gauge,
        "Open xDS streams of authenticated clients."
    )
    public static let xdsStreamErrors = Metric(
        "martlet_xds_stream_errors_total",
        .counter,
        labels: ["code"],
        "xDS streams that the node rejected or ended, by gRPC status."
    )
    public static let xdsResponses = Metric(
        "martlet_xds_responses_total",
        .counter,
        labels: ["type"],
        "Discovery responses that were sent, by resource type."
    )
    public static let xdsNACKs = Metric(
        "martlet_xds_nacks_total",
        .counter,
        labels: ["type"],
        "Discovery responses that a client rejected, by resource type; the log has the reason."
    )
    public static let xdsCertificates = Metric(
        "martlet_xds_certificates_issued_total",
        .counter,
        "Service certificates that this node has issued."
    )
}
