internal import MartletHost
internal import MartletModel

/// What is known about a member that is to be removed, and the risks that follow from it (docs/design/membership.md).
struct RemovalEvidence {
    /// What the member said about its stores.
    enum Holdings {
        case known(StoreInventory)

        /// It is running, and could not tell for this reason.
        case unchecked(String)

        /// It is down, so the metadata and the staying members decide.
        case silent
    }

    /// The risk of partitions that have no live majority.
    static let offlineRisk = "offline-partitions"

    private static let copyFix =
        "copy its objects to a store that the other nodes use, as in "
        + "docs/operations/scale.md#objects-on-the-node"

    private static let comparisonFix =
        "try again later; the nodes read the objects in the background, and "
        + "'martlet object-store copy' names any that cannot be read"

    let name: String
    var holdings = Holdings.known(StoreInventory())

    /// The names of its groups that have no live majority.
    var offlineGroups: [String] = []

    /// The names of its groups whose other replicas are all damaged or down, and not only down.
    var damagedGroups: [String] = []

    /// What the metadata says that some store must have.
    var expected: [StoreInventory.Content] = []

    /// Whether the metadata says that its data directory has backups.
    var isMarkedWithBackups = false

    /// The staying members' answers to `questions`; nil for one that gave none.
    var answers: [StoreInventory?] = []

    /// What the staying members must be asked, which is nothing if no store is at stake.
    var questions: [StoreInventoryRequest] {
        guard case .known(let held) = holdings else {
            return expected.map { $0 == .tiered ? .tiered(held: StoreInventory()) : .backupStore }
        }
        return (held.contents.contains(.tiered) ? [.tiered(held: held)] : [])
            + (held.backups.isEmpty ? [] : [.backups(held: held)])
    }

    /// Whether only the contents can tell if a staying member has the tiered records.
    var hasOnlyUnverifiedCopy: Bool { isElsewhere(.unverifiedTiered) && !isElsewhere(.tiered) }

    var risks: [RemovalRisk] {
        var plan: [RemovalRisk] = []
        if !offlineGroups.isEmpty {
            plan.add(
                .loss,
                "offline-partitions",
                "partitions that have no live majority are lost: \(offlineGroups.abridged())",
                fix: "start the nodes that are down"
            )
        }
        if !damagedGroups.isEmpty {
            plan.add(
                .unknown,
                "damaged-replicas",
                "\(name) may have the only intact copy of \(damagedGroups.abridged())",
                fix: "keep all nodes running until 'martlet doctor' reports no damage, "
                    + "or see docs/operations/recovery.md#damaged-data"
            )
        }
        switch holdings {
        case .known(let held): return plan + risks(holding: held)
        case .silent: return plan + risksWithoutInventory
        case .unchecked(let reason):
            let finding = "cannot tell which objects only \(name) has: \(reason)"
            let fix = "check that node's version and object stores, and try again"
            plan.add(.unknown, "tiered-records", finding, fix: fix)
            plan.add(.unknown, "backups", "it may have the only copy of backups", fix: fix)
            return plan
        }
    }

    private func isElsewhere(_ content: StoreInventory.Content) -> Bool {
        answers.contains { $0?.contents.contains(content) == true }
    }

    private func risks(holding held: StoreInventory) -> [RemovalRisk] {
        var plan: [RemovalRisk] = []
        let isCertain = answers.allSatisfy { $0?.problem.isEmpty == true }
        let kind: RemovalRisk.Kind = isCertain ? .loss : .unknown
        let subject = "\(name) \(isCertain ? "has" : "may have") the only copy of"
        let reason = answers.compactMap { $0?.problem }.first { !$0.isEmpty }
        let doubt = isCertain ? "" : " (another node: \(reason ?? "no answer"))"
        if held.contents.contains(.uncopiedTiered)
            || held.contents.contains(.tiered) && !isElsewhere(.tiered) && !hasOnlyUnverifiedCopy
        {
            plan.add(kind, "tiered-records", "\(subject) tiered records\(doubt)", fix: Self.copyFix)
        } else if held.contents.contains(.unverifiedTiered) || hasOnlyUnverifiedCopy {
            let finding = "the copy of the tiered records of \(name) is not verified yet"
            plan.add(.unknown, "tiered-records", finding, fix: Self.comparisonFix)
        }
        let copied = Set(answers.flatMap { $0?.backups ?? [] })
        let lost = held.backups.filter { !copied.contains($0) }
        if !lost.isEmpty, isElsewhere(.unverifiedBackups) {
            let finding = "the copy of the backups \(lost.abridged()) is not verified yet"
            plan.add(.unknown, "backups", finding, fix: Self.comparisonFix)
        } else if !lost.isEmpty {
            let finding = "\(subject) the backups \(lost.abridged())\(doubt)"
            plan.add(kind, "backups", finding, fix: Self.copyFix)
        }
        return plan
    }

    private var risksWithoutInventory: [RemovalRisk] {
        var plan: [RemovalRisk] = []
        let fix = "check the other nodes' stores, or on the machine of \(name), \(Self.copyFix)"
        if expected.contains(.tiered), !isElsewhere(.tiered) {
            let finding = "no other node finds the tiered records, so only \(name) may have them"
            plan.add(.unknown, "tiered-records", finding, fix: fix)
        }
        if isMarkedWithBackups || expected.contains(.backupStore) && !isElsewhere(.backupStore) {
            plan.add(.unknown, "backups", "\(name) may have the only copy of backups", fix: fix)
        }
        return plan
    }
}

extension RemovalRisk {
    fileprivate enum Kind { case loss, unknown }
}

extension [RemovalRisk] {
    fileprivate mutating func add(
        _ kind: RemovalRisk.Kind,
        _ name: String,
        _ finding: String,
        fix: String
    ) {
        append(RemovalRisk(name: name, isUnknown: kind == .unknown, finding: finding, fix: fix))
    }
}
