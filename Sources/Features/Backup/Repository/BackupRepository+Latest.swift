internal import MartletController
internal import MartletHost

extension BackupRepository {
    /// The ID that a request names; `latest` is the newest backup that has what the request selects.
    ///
    /// `owner` is the cluster that asks. Whenever the answer could be the wrong backup, it throws.
    public func resolve(
        _ request: RestoreRequest,
        for owner: BackupOwner?,
        keys: (any KeyUnwrapper)?
    ) async throws -> String {
        guard request.backup == RestoreRequest.latest else { return request.backup }
        let (readable, unreadable) = try await summaries(of: recordedIDs(), reportsMissing: true)
        var candidates = readable
        if let newest = readable.last, !readable.allSatisfy(newest.owner.mayOwn) {
            candidates = readable.filter { owner?.mayOwn($0) == true }
            // After a disaster, a schedule backs up the new cluster's empty default tenant and keyspace.
            let name = request.selection.map { TenantName.localName(of: $0.name) }
            guard let name, name != TenantName.ofDefault else {
                throw noLatest(
                    "\(location) has backups of several clusters, or from before a rebuild"
                )
            }
        }
        for backup in candidates.reversed() {
            if let newer = unreadable.last(where: { $0.id.prefix(15) >= backup.id.prefix(15) }) {
                throw noLatest("\(newer.error)")
            }
            guard let (kind, name) = request.selection else { return backup.id }
            let catalog = try await BackupReader(backup.id, in: self, wrapper: keys)
                .catalogWithoutGroups()
            if catalog.resources.contains("\(kind) \(name)") { return backup.id }
        }
        let whose = candidates.count < readable.count ? " of this cluster" : ""
        let what = request.selection.map { " with \($0.kind) \($0.name)" } ?? ""
        throw noLatest("\(location) has no readable backup\(whose)\(what)")
    }

    private func noLatest(_ cause: String) -> CLIError {
        CLIError(
            failure: "cannot choose the latest backup",
            cause: cause,
            fix: "name one by its ID: martlet backup list"
        )
    }
}
