internal import FoundationEssentials
internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletServiceModel

/// The routes under `/api/v1` that change flag sets; each change is audited and counted.
struct FlagChangeRoutes: Sendable {
    private struct NewState: Codable { let enabled: Bool }

    private struct Rollback: Codable { let version: Int64 }

    private static let query = ["if_version", "comment", "dry_run"]

    let store: FlagStore
    let metrics: FlagMetrics

    func add(to table: inout RouteTable) {
        add(&table, .put, "", as: "ApplyFlagSet") { name, change, request, caller in
            try request.requireJSON()
            let text = try await request.bodyBytes(bytesMax: FlagLimits.sourceBytesMax)
            let definition = try await caller.compute { try FlagDefinition(utf8: [UInt8](text)) }
            return try await store.apply(change, to: name, for: caller) { _ in definition }
        }
        add(&table, .patch, "/flags/{key}", as: "SetFlagState") { name, change, request, caller in
            let key = try request.path("key")
            let isEnabled = try await request.body(NewState.self).enabled
            return try await store.apply(change, to: name, for: caller) { current in
                guard let current else { throw FlagStore.missing(name) }
                guard
                    let edited = try current.flagSet().definition.setting(key, isEnabled: isEnabled)
                else {
                    throw APIError(.notFound, "flag set \(name) has no flag \(key.quoted)")
                }
                return edited
            }
        }
        add(&table, .post, "/rollback", as: "RollBackFlagSet") { name, change, request, caller in
            let number = try await request.body(Rollback.self).version
            guard number > 0 else { throw APIError(.invalidRequest, "version must be positive") }
            let (old, _) = try await store.version(number, of: name, for: caller)
            var change = change
            change.note = "rolled back to version \(number): "
            return try await store.apply(change, to: name, for: caller) { current in
                guard current != nil else { throw FlagStore.missing(name) }
                return old.definition
            }
        }
        let query = ["if_version"] + Consent.parameters
        table.add(.delete, "flag-sets/{name}", query: query, checksETags: true) { request, caller in
            let name = try caller.flagSet(request.path(), toBeUsedFor: .delete)
            let condition = try ChangeCondition(request)
            if try Consent(request).isDryRun {
                return try .plan(
                    await store.planDeletion(of: name, if: condition, for: caller)
                )
            }
            do {
                try await store.delete(name, if: condition, for: caller)
            } catch {
                throw record(error, of: "DeleteFlagSet", on: name, caller)
            }
            caller.audit("DeleteFlagSet", "flag set \(name)", .succeeded)
            metrics.count(change: .applied)
            return .done
        }
    }

    private func add(
        _ table: inout RouteTable,
        _ method: HTTPRequest.Method,
        _ path: String,
        as action: String,
        _ run:
            @escaping @Sendable (String, FlagStore.Change, APIRequest, Caller) async throws ->
            FlagStore.Outcome
    ) {
        let route = "flag-sets/{name}" + path
        table.add(method, route, query: Self.query, checksETags: true) { request, caller in
            let name = try caller.flagSet(request.path(), toBeUsedFor: .write)
            let change = try Self.change(request)
            let outcome: FlagStore.Outcome
            do {
                outcome = try await run(name, change, request, caller)
            } catch {
                throw change.isDryRun
                    ? Self.explain(error) : record(error, of: action, on: name, caller)
            }
            let version = outcome.version
            if !change.isDryRun {
                metrics.count(change: outcome.isChanged ? .applied : .unchanged)
                if outcome.isChanged {
                    caller.audit(
                        action,
                        "flag set \(name), version \(version.number): \(version.changes)",
                        .succeeded
                    )
                }
            }
            return .value(
                .object(
                    version.fields.merging(["changed": .bool(outcome.isChanged)]) { own, _ in own }
                )
            )
        }
    }

    private static func change(_ request: APIRequest) throws(APIError) -> FlagStore.Change {
        let comment = request["comment"] ?? ""
        guard comment.utf8.count <= FlagSetLimits.commentBytesMax else {
            throw APIError(
                .invalidRequest,
                "comment is longer than \(FlagSetLimits.commentBytesMax) bytes"
            )
        }
        return FlagStore.Change(
            condition: try ChangeCondition(request),
            comment: comment.isEmpty ? nil : comment,
            isDryRun: try Consent(request).isDryRun
        )
    }

    private static func explain(_ error: any Error) -> APIError {
        guard let fault = error as? FlagFormatError else { return APIError(error) }
        return APIError(.invalidRequest, "invalid flag definition: \(fault)")
    }

    private func record(
        _ error: any Error,
        of action: String,
        on name: String,
        _ caller: Caller
    ) -> APIError {
        let failure = Self.explain(error)
        caller.audit(action, "flag set \(name)", .failed)
        if failure.code == .invalidRequest { metrics.count(change: .invalid) }
        if [.conflict, .preconditionFailed].contains(failure.code) {
            metrics.count(change: .conflict)
        }
        return failure
    }
}
