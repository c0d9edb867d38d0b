internal import MartletBackup
internal import MartletController
internal import MartletHost
internal import MartletModel
internal import MartletResources

/// Builds the `LossPlan` of a restore, which a dry run and the restore itself do in the same way.
struct RestoreLosses {
    let restorer: Restorer
    let plan: RestorePlan
    let access: AccessPlan
    let image: MetadataImage

    private var request: RestoreRequest { restorer.request }

    /// Publishes the plan in the job, and throws unless the request agrees to it; `kept` is by tenant.
    func approve(
        replacing existing: Set<String>,
        keeping kept: [String: [String]]
    ) throws(CLIError) {
        let replaced = plan.catalog.tenants.flatMap(\.items).filter(existing.contains)
        var losses = LossPlan(
            "restore backup \(request.backup)",
            effects: effects(ofReplacing: replaced) + access.effects
        )
        for risk in access.risks { losses.add(.loss, risk.name, risk.description, fix: risk.fix) }
        try requireNoUnfinishedReplacement(of: kept)
        let lacking = plan.catalog.tenants.flatMap(\.lacking)
        if !lacking.isEmpty {
            losses.add(
                .loss,
                "incomplete-backup",
                "backup \(request.backup) lacks \(lacking.abridged())",
                fix: "choose a complete backup from 'martlet backup list'"
            )
        }
        addLaterOffsets(to: &losses)
        losses.accept(request.accept ?? [])
        let digest = ByteSlice(([request.backup] + replaced).joined(separator: "\n")).sha256Text
        restorer.job.update { ($0.plan, $0.planDigest) = (losses, digest) }
        guard !restorer.isDryRun else { return }
        guard losses.unaccepted.isEmpty else {
            let flags = losses.namesToAccept.map { "--accept \($0)" }.joined(separator: " ")
            throw CLIError(
                failure: "refusing to \(losses.action)",
                cause: losses.refusalCause,
                fix: "\(losses.refusalFix); or add \(flags)"
            )
        }
        guard request.planDigest ?? digest == digest else {
            throw CLIError(
                failure: "nothing was restored",
                cause:
                    "the latest backup, or what it would replace, has changed since the plan was shown",
                fix: "repeat the command"
            )
        }
    }

    /// A backup has only the last offsets, and does not tell which transactions committed them.
    private func addLaterOffsets(to losses: inout LossPlan) {
        guard !request.isRenaming, let tenant = plan.catalog.tenants.first, !tenant.groups.isEmpty,
            let topic = tenant.topics.first(where: \.dropsTransactions)
        else { return }
        losses.add(
            .unknown,
            "later-offsets",
            "later transactions lose their records in \(tenant.item(topic)), but group offsets that "
                + "they may have committed stay, so their input would not be processed again",
            fix: "restore their input and output topics from an earlier backup without --to, or "
                + "plan to rewind their groups with 'martlet group reset'"
        )
    }

    private func effects(ofReplacing items: [String]) -> [String] {
        let point = request.toMs == nil ? "the backup" : "the backup, or after the given time"
        let listed = items.prefix(BackupJob.listedMax).map { item in
            func holds(_ name: SystemKeyspaceName) -> Bool {
                item.hasPrefix("keyspace ") && item.hasSuffix(name.rawValue)
            }
            return "\(item) loses everything written since \(point)"
                + (holds(.schemas) ? ", so records with newer schemas cannot be decoded" : "")
                + (holds(.cache)
                    ? ", except durable prefixes, so newer backed and volatile ones are removed"
                    : "")
        }
        return listed
            + (items.count > listed.count ? ["so do \(items.count - listed.count) more"] : [])
    }

    private func requireNoUnfinishedReplacement(of kept: [String: [String]]) throws(CLIError) {
        for other in RestoreRecord.all(in: image.clusterSettings) {
            let items = kept.flatMap { tenant, items in
                items.filter { other.replaces($0, of: tenant) }
            }
            guard !items.isEmpty else { continue }
            throw CLIError(
                failure: "refusing to restore backup \(request.backup)",
                cause:
                    "job \(other.job) is unfinished, and may not have replaced \(items.sorted().abridged())",
                fix: "finish it with 'martlet backup resume \(other.job)', or cancel it"
            )
        }
    }
}
