internal import HTTPTypes
internal import Hummingbird
internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResources
internal import MartletServices

/// Lists backups, starts backups and restores on this node, and shows and cancels the jobs of any node.
///
/// Their jobs may access every tenant, so unlike other routes these authorize the caller themselves.
enum BackupRoutes {
    private struct CreateRequest: Codable {
        var full: Bool?
    }

    static func add(to table: inout RouteTable, jobs: BackupJobs?) {
        addBackups(to: &table, jobs: jobs)
        addJobs(to: &table, jobs: jobs)
    }

    private static func addBackups(to table: inout RouteTable, jobs: BackupJobs?) {
        table.addRead("backups", query: ["limit", "cursor"]) { request, caller in
            let jobs = try await authorize(caller, to: "ListBackups", jobs)
            let cursor = request["cursor"].flatMap { $0.isEmpty ? nil : $0 }
            if let cursor, !BackupSummary.isValidID(cursor) { throw Cursor.invalid }
            let limit = try request.limit
            return try await find { try await BackupListing(jobs, cursor: cursor, limit: limit) }
        }
        table.add(.post, "backups", takes: CreateRequest.self, returns: BackupJob.self) {
            request,
            caller in
            let jobs = try await authorize(caller, to: "StartBackup", jobs)
            let body = try await request.body(CreateRequest.self)
            return try await start("StartBackup", "cluster", caller) {
                try await jobs.create(
                    isFull: body.full == true,
                    by: caller.identity,
                    from: caller.host
                )
            }
        }
        table.addRead("backups/{name}") { request, caller in
            let jobs = try await authorize(caller, to: "DescribeBackup", jobs)
            return try await explaining { try await BackupContents(open(request.path(), jobs)) }
        }
        table.add(.post, "backups/{name}/verify", returns: BackupJob.self) { request, caller in
            let jobs = try await authorize(caller, to: "VerifyBackup", jobs)
            return try .json(await explaining { try await jobs.verify(open(request.path(), jobs)) })
        }
        table.add(.delete, "backups/{name}", query: Consent.parameters) { request, caller in
            let jobs = try await authorize(caller, to: "DeleteBackup", jobs)
            let (id, consent) = (try request.path(), try Consent(request))
            guard let plan = try await explaining({ try await jobs.planDeletion(of: id) }) else {
                throw APIError(.notFound, "this cluster has no such backup in the node's store")
            }
            return try await consent.perform(plan) {
                var isDeleted = false
                defer {
                    caller.audit("DeleteBackup", "backup \(id)", isDeleted ? .succeeded : .failed)
                }
                try await explaining { try await jobs.delete(id) }
                isDeleted = true
                return .done
            }
        }
    }

    private static func addJobs(to table: inout RouteTable, jobs: BackupJobs?) {
        table.add(.post, "restores", takes: RestoreRequest.self, returns: BackupJob.self) {
            request,
            caller in
            let jobs = try await authorize(caller, to: "StartRestore", jobs)
            let body = try await request.body(RestoreRequest.self)
            if let problem = body.problem { throw APIError(.invalidRequest, problem) }
            try checkRename(body, by: caller, to: "StartRestore")
            let subject =
                body.cachePrefix != nil
                ? body.target
                : body.tenant.map { "tenant \($0)" } ?? body.topic.map { "topic \($0)" }
                    ?? body.keyspace.map { "keyspace \($0)" } ?? "cluster"
            let suffix =
                (body.newName.map { " as \($0)" } ?? "") + (body.dryRun == true ? " (dry run)" : "")
            let mode = body.replace == true ? " (replace)" : ""
            return try await start("StartRestore", subject + mode + suffix, caller) {
                try await jobs.restores.start(body, by: caller.identity, from: caller.host)
            }
        }
        table.add(
            .post,
            "backup-jobs/{name}/resume",
            takes: RestoreConsent.self,
            returns: BackupJob.self
        ) { request, caller in
            let jobs = try await authorize(caller, to: "ResumeRestore", jobs)
            let (id, body) = (try request.path(), try await request.body(RestoreConsent.self))
            let job = try await find { try await jobs.job(id) }
            for record in RestoreRecord.all(in: caller.metadata.clusterSettings)
            where record.job == id {
                try checkRename(record.request, by: caller, to: "ResumeRestore")
            }
            let subject = "job \(job.id)" + (body.dryRun == true ? " (dry run)" : "")
            return try await start("ResumeRestore", subject, caller) {
                try await jobs.restores.resume(id, body, by: caller.identity, from: caller.host)
                    ?? job
            }
        }
        table.addRead("backup-jobs") { _, caller in
            let jobs = try await authorize(caller, to: "ListBackupJobs", jobs)
            let items = try await find { try await jobs.list() }
            return Page(items: items, total: items.count)
        }
        table.add(.delete, "backup-jobs/{name}", returns: BackupJob.self) { request, caller in
            let jobs = try await authorize(caller, to: "CancelBackupJob", jobs)
            let id = try request.path()
            let job = try await find { try await jobs.cancel(id) }
            caller.audit("CancelBackupJob", "job \(job.id), backup \(job.backup)", .succeeded)
            return try .json(job)
        }
        table.addRead("backup-jobs/{name}") { request, caller in
            // In an open cluster, the ACLs that a job restores may take the caller's rights away.
            if caller.metadata.tenancy.requiresAuthentication {
                try requireAdmin(caller, to: "DescribeBackupJob")
            }
            let id = try request.path()
            return try await find { try await jobs?.job(id) }
        }
    }

    /// A store that cannot be read is never reported as an unknown job.
    private static func find<Value>(_ body: () async throws -> Value?) async throws -> Value {
        do {
            if let value = try await body() { return value }
        } catch {
            throw APIError(.unavailable, "\(CLIError(ofJob: error))")
        }
        throw APIError(.notFound, "neither this node nor its backup store has such a job")
    }

    private static func open(_ name: String, _ jobs: BackupJobs) async throws -> BackupReader {
        if let reader = try await jobs.open(name) { return reader }
        throw APIError(.notFound, "the node's store has no such backup")
    }

    private static func explaining<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch  where !(error is APIError || error is ClientError) {
            let explained = CLIError(ofJob: error)
            throw APIError(.conflict, "\(explained); \(explained.fix)")
        }
    }

    private static func authorize(
        _ caller: Caller,
        to action: String,
        _ jobs: BackupJobs?
    ) async throws -> BackupJobs {
        try requireAdmin(caller, to: action)
        // In an open cluster, etcd's own authentication may still reserve administration for root.
        if !caller.metadata.tenancy.requiresAuthentication {
            _ = try await caller.client.cluster().health()
        }
        guard let jobs else { throw APIError(.conflict, "this node cannot run backups") }
        return jobs
    }

    private static func requireAdmin(_ caller: Caller, to action: String) throws(APIError) {
        guard !caller.permissions.isClusterAdmin else { return }
        caller.audit(action, "cluster", .denied)
        throw APIError(.forbidden, "only a cluster admin may back up and restore")
    }

    /// ACLs go by name, so another name must not give access that a deny rule takes from the caller.
    private static func checkRename(
        _ request: RestoreRequest,
        by caller: Caller,
        to action: String
    ) throws(APIError) {
        guard request.isRenaming, let (kind, name) = request.selection,
            let newName = request.newName
        else { return }
        var needed: [(ACLOperation, ACLResource)] = []
        if request.tenant == TenantName.ofDefault {
            needed = caller.metadata.tenancy.defaultTenant.acls.map {
                (.read, ACLResource($0.type, $0.name))
            }
        } else if request.tenant == nil, TenantName.split(name) == nil {
            let type: ACLResourceType = request.topic == nil ? .keyspace : .topic
            let changes: [ACLOperation] =
                [.create, .write] + (request.replace == true ? [.delete] : [])
            needed =
                [(.read, ACLResource(type, ByteSlice(name)))]
                + changes.map { ($0, ACLResource(type, ByteSlice(newName))) }
        }
        let permissions = caller.permissions
        for (operation, resource) in needed where permissions.denies(operation, resource) {
            caller.audit(action, "\(kind) \(name) as \(newName)", .denied)
            throw APIError(
                .forbidden,
                "a deny rule forbids you to \(operation.name) \(resource.type.name) \(resource.name)"
            )
        }
    }

    private static func start(
        _ action: String,
        _ subject: String,
        _ caller: Caller,
        _ body: () async throws -> BackupJob
    ) async throws -> Response {
        do {
            let job = try await explaining(body)
            caller.audit(action, "\(subject), backup \(job.backup)", .succeeded)
            return try .json(job)
        } catch {
            caller.audit(action, subject, .failed)
            throw error
        }
    }
}
