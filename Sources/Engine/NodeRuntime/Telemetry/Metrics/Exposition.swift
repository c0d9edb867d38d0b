/// A page of metrics, which renders in Prometheus' text format, version 0.0.4.
///
/// Each shard writes its own page, and ``merge(_:)`` combines them into the node's.
public struct Exposition: Sendable {
    fileprivate enum Value: Sendable {
        case integer(UInt64)
        case real(Double)
        case flag(Bool)
        case histogram(Histogram)
    }

    /// The samples of a family that has labels.
    public struct Samples: Sendable {
        fileprivate var list: [(labels: String, value: Value)] = []

        public init() {}

        /// Adds a sample whose `labels` come from ``Exposition/labels(_:)``.
        public mutating func add(_ labels: String, _ value: UInt64) {
            list.append((labels, .integer(value)))
        }

        public mutating func add(_ labels: String, real value: Double) {
            list.append((labels, .real(value)))
        }

        public mutating func add(_ labels: String, _ histogram: Histogram) {
            list.append((labels, .histogram(histogram)))
        }
    }

    /// The families that were written, in order.
    public private(set) var families: [Metric] = []

    /// The samples of each of `families`.
    private var samples: [Samples] = []

    public init() {}

    /// Writes a family of several samples, unless there are none.
    public mutating func write(_ metric: Metric, samples added: Samples) {
        guard !added.list.isEmpty else { return }
        families.append(metric)
        samples.append(added)
    }

    /// Writes a family of one sample without labels.
    public mutating func write(_ metric: Metric, _ value: UInt64) {
        write(metric) { $0.add("", value) }
    }

    public mutating func write(_ metric: Metric, _ value: Double) {
        write(metric) { $0.add("", real: value) }
    }

    public mutating func write(_ metric: Metric, _ histogram: Histogram) {
        write(metric) { $0.add("", histogram) }
    }

    /// Writes 1 or 0; merged pages show 1 if any of them does.
    public mutating func write(_ metric: Metric, isTrue: Bool) {
        write(metric) { $0.list = [("", .flag(isTrue))] }
    }

    /// Writes an info metric: one sample whose value is 1, also after merging.
    public mutating func write(_ metric: Metric, labelled value: String) {
        let labels = Self.labels([(metric.labels.first ?? "", value)])
        write(metric) { $0.list = [(labels, .flag(true))] }
    }

    /// Writes a family of several samples, which `body` adds.
    public mutating func write(_ metric: Metric, _ body: (inout Samples) -> Void) {
        var added = Samples()
        body(&added)
        families.append(metric)
        samples.append(added)
    }

    /// Adds the samples of `other` to those with the same name and labels, and appends the rest.
    public mutating func merge(_ other: Exposition) {
        for (metric, added) in zip(other.families, other.samples) {
            if let index = families.firstIndex(where: { $0.name == metric.name }) {
                samples[index].merge(added)
            } else {
                families.append(metric)
                samples.append(added)
            }
        }
    }

    /// The page as text.
    public var bytes: [UInt8] {
        var text = PageText()
        text.bytes.reserveCapacity(estimatedByteCount)
        for (metric, samples) in zip(families, samples) {
            text.append("# HELP \(metric.name) \(metric.help)\n")
            text.append("# TYPE \(metric.name) \(metric.kind)\n")
            for (labels, value) in samples.list { text.append(metric.name, labels, value) }
        }
        return text.bytes
    }

    /// A generous guess from each family's last sample, so that a page of megabytes is not copied as it grows.
    private var estimatedByteCount: Int {
        zip(families, samples).reduce(0) { total, family in
            let (metric, list) = (family.0, family.1.list)
            let line = metric.name.utf8.count + (list.last?.labels.utf8.count ?? 0) + 32
            return total + 256 + list.count * line * (metric.kind == .histogram ? 16 : 1)
        }
    }

    /// `name="value"` pairs, escaped; a place that writes the same ones often keeps them.
    public static func labels(_ pairs: [(name: String, value: String)]) -> String {
        pairs.map { "\($0.name)=\"\(escaped($0.value))\"" }.joined(separator: ",")
    }

    /// This works on bytes, because a quote followed by a combining mark is another `Character`.
    private static func escaped(_ value: String) -> String {
        var bytes: [UInt8] = []
        for byte in value.utf8 {
            switch byte {
            case UInt8(ascii: "\\"), UInt8(ascii: "\""): bytes += [UInt8(ascii: "\\"), byte]
            case UInt8(ascii: "\n"): bytes += #"\n"#.utf8
            default: bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}

extension Exposition.Samples {
    fileprivate mutating func merge(_ other: Self) {
        let indexes = Dictionary(zip(list.map(\.labels), list.indices)) { first, _ in first }
        for sample in other.list {
            if let index = indexes[sample.labels] {
                list[index].value = list[index].value.adding(sample.value)
            } else {
                list.append(sample)
            }
        }
    }
}

extension Exposition.Value {
    fileprivate func adding(_ other: Self) -> Self {
        switch (self, other) {
        case (.integer(let left), .integer(let right)): .integer(left &+ right)
        case (.real(let left), .real(let right)): .real(left + right)
        case (.flag(let left), .flag(let right)): .flag(left || right)
        case (.histogram(let left), .histogram(let right)): .histogram(left.adding(right))
        default: preconditionFailure("a metric must have the same type on every shard")
        }
    }
}

/// The text of a page while it is rendered.
private struct PageText {
    var bytes: [UInt8] = []

    /// The `le` labels of the last histogram, which the next one usually shares.
    private var buckets: (bounds: [UInt64], unit: Histogram.Unit, labels: [String]) = ([], .one, [])

    mutating func append(_ text: String) { bytes.append(contentsOf: text.utf8) }

    mutating func append(_ name: String, _ labels: String, _ value: Exposition.Value) {
        switch value {
        case .integer(let value): line(name, labels, String(value))
        case .real(let value): line(name, labels, "\(value)")
        case .flag(let isTrue): line(name, labels, isTrue ? "1" : "0")
        case .histogram(let histogram): append(name, labels, buckets: histogram)
        }
    }

    private mutating func append(_ name: String, _ labels: String, buckets histogram: Histogram) {
        if histogram.bounds != buckets.bounds || histogram.unit != buckets.unit {
            let texts = histogram.bounds.map(histogram.unit.text) + ["+Inf"]
            buckets = (histogram.bounds, histogram.unit, texts.map { "le=\"\($0)\"" })
        }
        let (bucketName, prefix) = (name + "_bucket", labels.isEmpty ? "" : labels + ",")
        var total: UInt64 = 0
        for (bound, count) in zip(buckets.labels, histogram.counts) {
            total += count
            line(bucketName, prefix + bound, String(total))
        }
        line(name + "_sum", labels, histogram.unit.text(histogram.sum))
        line(name + "_count", labels, String(total))
    }

    private mutating func line(_ name: String, _ labels: String, _ value: String) {
        append(name)
        if !labels.isEmpty {
            bytes.append(UInt8(ascii: "{"))
            append(labels)
            bytes.append(UInt8(ascii: "}"))
        }
        bytes.append(UInt8(ascii: " "))
        append(value)
        bytes.append(UInt8(ascii: "\n"))
    }
}

extension Histogram.Unit {
    /// Seconds where time is counted, as Prometheus wants base units.
    fileprivate func text(_ value: UInt64) -> String {
        switch self {
        case .nanoseconds: "\(Double(value) / 1e9)"
        case .one: "\(value)"
        }
    }
}
