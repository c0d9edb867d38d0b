internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Listing, restoring and purging deleted topics, keyspaces and tenants.
enum TrashRoutes {
    private struct Row: Codable {
        let id: UInt64
        let kind: String
        let name: String
        let deletedMs: Int64
        let expiresMs: Int64
        let paused: Bool
        let partitions: Int64
        let bytes: Int64
        let nameTaken: Bool
        let cachePrefix: String?

        init(_ item: TrashSummary, _ names: PrefixNames) {
            cachePrefix = names.prefix(of: item)
            (id, kind, name) = (item.id, item.kind, item.name)
            (deletedMs, expiresMs, paused) = (item.deletedMs, item.expiresMs, item.isPaused)
            (partitions, bytes, nameTaken) = (item.partitions, item.bytes, item.isNameTaken)
        }
    }

    private struct Restore: Codable {
        let name: String?
        let renameExisting: String?
        let dryRun: Bool?
        let accept: [String]?
    }

    private struct Restored: Codable {
        let name: String
        let renamedExisting: String?
        let plan: LossPlan
    }

    static func add(to table: inout RouteTable) {
        table.addRead("trash", query: PageRequest.parameters) { request, caller in
            let paging = try PageRequest(request)
            let all = try await caller.client.perform(ListTrashRequest()).items
            let (items, page) = paging.select(all, by: \.label)
            let names = await caller.prefixNames(for: items.map(\.title))
            return page.with(items.map { Row($0, names) })
        }
        table.add(.post, "trash/{id}/restore", takes: Restore.self, returns: Restored.self) {
            request,
            caller in
            try .json(await restore(id(in: request), request.body(Restore.self), caller.client))
        }
        table.add(.delete, "trash/{id}", query: Consent.parameters) { request, caller in
            let id = try id(in: request)
            let item = try await caller.client.perform(PurgeTrashRequest(id: id, dryRun: true))
            return try await Consent(request).perform(.purging([item])) {
                try await caller.client.perform(PurgeTrashRequest(id: id))
                return .done
            }
        }
    }

    private static func restore(
        _ id: UInt64,
        _ body: Restore,
        _ client: NodeClient
    ) async throws -> Restored {
        var request = RestoreTrashRequest(
            id: id,
            name: body.name ?? "",
            renameExisting: body.renameExisting ?? "",
            dryRun: true
        )
        var result = try await client.perform(request)
        let trash = try await client.perform(ListTrashRequest()).items
        guard let item = trash.first(where: { $0.id == id })
        else { throw APIError(.notFound, "the trash has no item '\(id)'") }
        var plan = await LossPlan(restoring: item, as: result, from: trash) { topic in
            try await client.withStreams { try await $0.groups.readers(of: topic) }
        }
        if try Consent(dryRun: body.dryRun, accept: body.accept).approve(&plan) {
            (request.dryRun, request.acceptOldAccess) = (false, result.hasOldAccess)
            result = try await client.perform(request)
        }
        return Restored(
            name: result.name,
            renamedExisting: result.renamedExisting.nonEmpty,
            plan: plan
        )
    }

    private static func id(in request: APIRequest) throws(APIError) -> UInt64 {
        let text = try request.path("id")
        guard let id = UInt64(text) else {
            throw APIError(.notFound, "the trash has no item '\(text)'")
        }
        return id
    }
}

extension Caller {
    /// Whether what is deleted now could be restored.
    func recoverability() async throws -> Recoverability {
        Recoverability(retention: try await refreshed().metadata.trashRetention)
    }
}
