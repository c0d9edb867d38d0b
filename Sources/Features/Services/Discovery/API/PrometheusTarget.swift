internal import MartletServiceModel

/// One instance as a target group of Prometheus's HTTP service discovery.
struct PrometheusTarget: Codable {
    let targets: [String]
    let labels: [String: String]

    /// Draining instances are included, because they still run and report metrics.
    static func all(of services: [CatalogService], tenant: String) -> [PrometheusTarget] {
        services.sorted { $0.name < $1.name }.flatMap { service in
            service.endpoints.map { PrometheusTarget($0, of: service.name, tenant: tenant) }
        }
    }

    private init(_ instance: ServiceInstance, of service: String, tenant: String) {
        var meta = [
            "tenant": tenant, "service": service, "instance": instance.id,
            "address": instance.address, "port": "\(instance.port)", "zone": instance.zone,
            "weight": "\(instance.weight)", "draining": "\(instance.draining)",
        ]
        for (name, value) in instance.labels { meta["label_" + name] = value }
        targets = [instance.hostAndPort]
        labels = Dictionary(uniqueKeysWithValues: meta.map { ("__meta_martlet_" + $0, $1) })
    }
}
