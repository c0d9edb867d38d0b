extension Metric {
    static var probes: [Metric] { [healthCheck, healthChecks] }

    public static let healthCheck = Metric(
        "etcd_server_healthcheck",
        .gauge,
        labels: ["name", "type"],
        "1 if this check of /livez or /readyz passed when it last ran, else 0."
    )
    public static let healthChecks = Metric(
        "etcd_server_healthchecks_total",
        .counter,
        labels: ["name", "status", "type"],
        "Runs of each check of /livez and /readyz, by result."
    )
}
