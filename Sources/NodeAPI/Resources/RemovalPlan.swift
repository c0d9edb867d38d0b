public import MartletClientCore
internal import MartletController
internal import MartletDiagnosticReports
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletUserInput

extension KeyspaceAPI {
    /// Asks the cluster what the removal of a member would lose; the cluster checks again when it removes.
    ///
    /// It fails if the other members have no quorum, unless a replacement joins them first.
    public func removalPlan(
        of member: UInt64,
        isReplacement: Bool = false,
        action: String
    ) async throws(ClientError) -> LossPlan {
        var plan = LossPlan(
            action,
            effects: ["the removed node stops, and its data directory cannot be used again"]
        )
        do throws(ClientError) {
            let response = try await call(
                PlanRemovalRequest(id: member, isReplacement: isReplacement)
            )
            for risk in response.risks {
                plan.add(risk.isUnknown ? .unknown : .loss, risk.name, risk.finding, fix: risk.fix)
            }
        } catch {
            guard error.isUnimplemented else { throw error }
            guard try await mayHaveLocalObjects() else { return plan }
            for (name, data) in [("tiered-records", "tiered records"), ("backups", "backups")] {
                let text = "this server is too old to tell which \(data) only the member has"
                plan.add(.unknown, name, text, fix: "upgrade the nodes first")
            }
        }
        return plan
    }

    /// Whether an older cluster's settings allow for tiered records or backups on a member's own disk.
    private func mayHaveLocalObjects() async throws(ClientError) -> Bool {
        let response: CollectReportsResponse
        do throws(ClientError) {
            let request = CollectReportsRequest(sections: [ReportSection.settings.rawValue])
            response = try await call(request)
        } catch {
            // etcd has no object stores, and nor has a release without diagnostic reports.
            if error.isUnimplemented { return false }
            throw error
        }
        let members = response.reports.compactMap { ReportJSON.report(from: $0.json)?.settings }
        return members.isEmpty || members.contains(where: Self.allowLocalObjects)
    }

    private static func allowLocalObjects(_ settings: [SettingReport]) -> Bool {
        func value(_ name: String) -> String? { settings.first { $0.name == name }?.value }
        func isBucket(_ store: String?) -> Bool {
            store.flatMap(ObjectStoreSettings.Provider.init(location:)) != nil
        }
        let hasTiered =
            value(ClusterConfigChange.remoteNamespaceSetting) != nil
            && value(InternalSetting.remoteStoreID) != InternalSetting.noRemoteStore
        if hasTiered, !isBucket(value("object-store")) { return true }
        guard let stores = value(InternalSetting.backupStoreIDs) else { return false }
        return stores.contains(",") || !isBucket(value("backup-store") ?? value("object-store"))
    }
}
