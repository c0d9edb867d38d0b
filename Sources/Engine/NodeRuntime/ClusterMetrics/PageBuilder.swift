internal import MartletController

/// Collects samples for several families at once, because a page must keep each family together.
final class PageBuilder {
    /// The samples of one family.
    final class Family {
        fileprivate var samples = Exposition.Samples()

        func add(_ labels: String, _ value: UInt64) { samples.add(labels, value) }

        func add(_ labels: String, count: Int) { samples.add(labels, UInt64(clamping: count)) }

        func add(_ labels: String, isTrue: Bool) { samples.add(labels, isTrue ? 1 : 0) }

        func add(_ labels: String, real value: Double) { samples.add(labels, real: value) }

        func add(_ labels: String, histogram: Histogram?) {
            if let histogram { samples.add(labels, histogram) }
        }
    }

    /// The label value of everything without a name; no tenant, topic or keyspace can have it.
    static let other = "(other)"

    /// Zero if the scraper may not see names.
    let namesMax: Int
    private var families: [String: Family] = [:]

    init(namesMax: Int) { self.namesMax = namesMax }

    subscript(metric: Metric) -> Family {
        if let family = families[metric.name] { return family }
        let family = Family()
        families[metric.name] = family
        return family
    }

    /// The families in the order of the metrics reference.
    var page: Exposition {
        var page = Exposition()
        for metric in Metric.all {
            if let family = families[metric.name] { page.write(metric, samples: family.samples) }
        }
        return page
    }

    /// The labels of a topic or keyspace, which keeps its tenant's prefix so that it is unique by itself.
    static func labels(_ kind: String, storedName name: String) -> String {
        let tenant = TenantName.split(name)?.tenant ?? TenantName.ofDefault
        return Exposition.labels([("tenant", tenant), (kind, name)])
    }

    static func otherLabels(_ names: String...) -> String {
        Exposition.labels(names.map { ($0, other) })
    }

    func reportOmitted(_ count: Int, of kind: String) {
        self[.namesOmitted].add(Exposition.labels([("kind", kind)]), count: count)
    }

    func report(_ counts: HealthCounts, of kind: String) {
        let labels = Exposition.labels([("kind", kind)])
        self[.groupsOffline].add(labels, counts.offline)
        self[.groupsUnderReplicated].add(labels, counts.underReplicated)
    }
}
