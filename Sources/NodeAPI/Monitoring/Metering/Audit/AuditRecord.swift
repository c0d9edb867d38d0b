internal import MartletController
public import MartletModel
internal import MartletNodeRuntime

/// A record of the audit topic, without the hashes that ``AuditLink`` describes.
public struct AuditRecord: Sendable, Equatable, Codable {
    /// The outcome of a record that stands for dropped events.
    public static let droppedOutcome = "dropped"

    /// Nil until the record is appended.
    public var sequence: Int64?

    /// When the event happened, in milliseconds since 1970 on its node's clock.
    public var time: Int64
    public var node: String

    /// The caller's tenant; the fields of the caller and the request are nil in a report of dropped events.
    public var tenant: String?
    public var tenantID: UInt32?

    /// Nil for an anonymous caller.
    public var user: String?
    public var client: String?
    public var api: String?
    public var action: String?
    public var resource: String?
    public var outcome: String

    /// How many events were dropped, and how many of those were successful changes.
    public var droppedEvents: Int?
    public var droppedChanges: Int?

    private enum CodingKeys: String, CodingKey {
        case time = "time_ms"
        case tenantID = "tenant_id"
        case droppedEvents = "dropped_events"
        case droppedChanges = "dropped_changes"
        case sequence, node, tenant, user, client, api, action, resource, outcome
    }
}

extension AuditRecord {
    /// Returns nil unless the bytes are an audit record.
    public init?(json: ByteSlice) {
        guard let record: AuditRecord = RecordJSON.decode(json) else { return nil }
        self = record
    }

    init(_ event: AuditEvent, tenant: String, node: String) {
        self.init(
            time: event.time,
            node: node,
            tenant: tenant,
            tenantID: event.identity.tenant.number,
            user: event.identity.user,
            client: event.host,
            api: event.api.rawValue,
            action: event.action,
            resource: Self.titlingPartitions(in: event.resource),
            outcome: event.outcome.rawValue
        )
    }

    /// Names each keyspace that holds durable cache keys by its prefix, as all other messages do.
    private static func titlingPartitions(in resource: String) -> String {
        var words: [String] = []
        for word in resource.split(separator: " ", omittingEmptySubsequences: false) {
            let name: String = String(word.prefix { $0 != ":" && $0 != ";" })
            guard let last = words.last, last == "keyspace" || last == "as",
                DurablePartition(storedName: name) != nil
            else {
                words.append(String(word))
                continue
            }
            if last == "keyspace" { words.removeLast() }
            words.append(KeyspaceName.title(of: name) + word.dropFirst(name.count))
        }
        return words.joined(separator: " ")
    }
}
