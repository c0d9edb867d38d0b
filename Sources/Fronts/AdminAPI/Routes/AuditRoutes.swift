internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletStreams

/// The audit log, which is a topic of the tenant `default` and is authorized as one.
enum AuditRoutes {
    private enum Outcome: String, CaseIterable {
        case succeeded, failed, denied, dropped
    }

    static func add(to table: inout RouteTable, largeWork: LargeWorkQueue) {
        table.addRead("audit", query: PageRequest.parameters + ["outcome"]) { request, caller in
            guard caller.identity.tenant == .default else {
                caller.audit("ReadAudit", "topic \(SystemTopic.audit)", .denied)
                throw APIError(.forbidden, "the audit log belongs to the tenant 'default'")
            }
            return try await caller.client.withStreams { try await list(request, $0, largeWork) }
        }
    }

    private static func list(
        _ request: APIRequest,
        _ client: any KafkaCluster,
        _ largeWork: LargeWorkQueue
    ) async throws -> Page<AuditRecord> {
        let outcome: Outcome? = try request.choice("outcome")
        let (search, limit) = try (request.search(), request.limit)
        let cursor = try request.cursor.map(OffsetCursor.init(decoding:))
        let browser: TopicBrowser
        do {
            browser = try await TopicBrowser(
                client,
                topic: SystemTopic.audit,
                partition: 0,
                isBackward: true,
                largeWork: largeWork
            )
        } catch KafkaClientError.refused(.unknownTopicOrPartition, _) {
            return Page(items: [])
        }
        let start: TopicBrowser.Start = cursor.map { .cursor($0) } ?? .edge
        let page = try await browser.read(from: start, limit: limit, for: request) { stored, _ in
            guard let json = stored.value, let record = AuditRecord(json: json),
                outcome == nil || record.outcome == outcome?.rawValue,
                search.isEmpty
                    || record.searchedFields.contains(where: { search.matches(ByteSlice($0)) })
            else { return nil as (AuditRecord, Int)? }
            return (record, json.count)
        }
        guard page.unavailable.isEmpty else {
            throw APIError(.unavailable, "the audit topic has no leader, or damaged records")
        }
        return Page(items: page.items, nextCursor: page.next?.text)
    }
}

extension AuditRecord {
    fileprivate var searchedFields: [String] {
        [node, tenant, user, client, api, action, resource].compactMap(\.self)
    }
}
