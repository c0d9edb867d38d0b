public import MartletController
internal import MartletEnvironment
internal import MartletModel
public import MartletNodeRuntime

/// Writes the audit events of one request, which name each of its items in full.
public struct AuditTrail {
    /// Beyond this many items, events hold several each, so that a request cannot overflow the queue.
    private static let separateEventsMax = 100

    /// Leaves room for the suffix, and for the marks of a text that continues.
    private static let eventBytesMax = AuditQueue.textBytesMax - 32

    private let template: AuditEvent

    /// Appended to each resource.
    public var suffix = ""

    public init(_ identity: Identity, host: String, api: AuditEvent.API, action: String) {
        template = AuditEvent(
            time: 0,
            identity: identity,
            host: host,
            api: api,
            action: action,
            resource: "",
            outcome: .failed
        )
    }

    var identity: Identity { template.identity }

    /// Roughly the number of events that these changes will cause.
    static func eventCount<Output>(of plans: [Plan<Output>]) -> Int {
        let changes = plans.filter { $0.record != nil }
        var bytes = 0
        for plan in changes {
            bytes += plan.subject.utf8.count * max(1, plan.details.count)
            for detail in plan.details { bytes += detail.utf8.count }
        }
        return min(changes.count, separateEventsMax) + 2 * bytes / eventBytesMax
    }

    func record(_ items: [String], _ outcome: AuditEvent.Outcome, on node: FrontContext) {
        var event = template
        (event.time, event.outcome) = (node.wallClock.milliseconds, outcome)
        let texts = items.count > Self.separateEventsMax ? Self.pack(items) : items
        for text in texts {
            // The text of a denial is unvalidated, so the queue may cut it.
            for part in outcome == .succeeded ? Self.split(text) : [text] {
                event.resource = part + suffix
                node.audit.record(event)
            }
        }
    }

    /// One item if the details fit into an event, and otherwise one for each detail.
    static func items(_ subject: String, _ details: [String]) -> [String] {
        guard !details.isEmpty else { return [subject] }
        let whole = "\(subject): \(details.joined(separator: "; "))"
        return whole.utf8.count <= eventBytesMax ? [whole] : details.map { "\(subject): \($0)" }
    }

    private static func pack(_ items: [String]) -> [String] {
        var packed: [String] = []
        for item in items {
            if let count = packed.last?.utf8.count, count + 2 + item.utf8.count <= eventBytesMax {
                packed[packed.count - 1] += "; " + item
            } else {
                packed.append(item)
            }
        }
        return packed
    }

    private static func split(_ text: String) -> [String] {
        guard text.utf8.count > eventBytesMax else { return [text] }
        var parts = [""]
        for scalar in text.unicodeScalars {
            if parts[parts.count - 1].utf8.count >= eventBytesMax { parts.append("...") }
            parts[parts.count - 1].unicodeScalars.append(scalar)
        }
        return parts
    }
}

extension ClusterRecord {
    /// What a record of topics or settings changes.
    var auditText: (subject: String, details: [String]) {
        func list(_ settings: [TopicSetting], _ removed: [String]) -> [String] {
            // Leading zeros must not push a number out of the part of a long value that is shown.
            let items =
                settings.map { setting in
                    let value = Int64(setting.value).map { "\($0)" } ?? setting.value
                    return "\(setting.name)=\(String(value.unicodeScalars.prefix(512)))"
                } + removed.map { "-" + $0 }
            return items.isEmpty ? [] : [items.joined(separator: " ")]
        }
        switch self {
        case .partitionsAdded(let topic, let count, _):
            return ("topic \(topic)", ["\(count) partitions"])
        case .topicConfigured(let topic, let settings, let removed):
            return ("topic \(topic)", list(settings, removed))
        case .groupConfigured(let config, let removed):
            // The cluster's own settings only repeat who the caller is.
            let isGiven = { (name: String) in !name.hasPrefix("martlet.") }
            let settings = config.settings.filter { isGiven($0.name) }
            return ("group \(config.group)", list(settings, removed.filter(isGiven)))
        case .partitionMoved(let topic, let partition, _):
            return ("topic \(topic) partition \(partition)", [])
        case .clusterConfigured(let change):
            return ("cluster settings", list(change.settings, change.removed))
        default: return ("cluster settings", [])
        }
    }
}
