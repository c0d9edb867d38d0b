internal import MartletController
public import MartletResources
internal import MartletUserInput

extension MirrorReport {
    /// What a promotion would lose: one risk for each kind of difference.
    ///
    /// A failover, which names no source, accepts whatever is missing, except a copy that is inconsistent.
    public func plan(isFailover: Bool = false) -> LossPlan {
        let chosen = copies.filter(\.isPromotable)
        var plan = LossPlan(isFailover ? "fail over to the target" : "promote the target")
        if !chosen.isEmpty {
            plan.effects.append(
                "mirroring ends for good for \(chosen.map(\.subject.description).abridged())"
            )
        }
        let compacted = chosen.filter { $0.revisionFloor ?? 0 > $0.targetRevision }
        if !compacted.isEmpty {
            plan.effects.append(
                "revisions continue above the source's, which compacts the history of "
                    + compacted.map(\.subject.description).abridged()
            )
        }
        let counting = SystemKeyspaceName.issuingIdentifiers.map(\.rawValue)
        if chosen.contains(where: { $0.kind == .keyspace && counting.contains($0.name) }) {
            plan.effects.append(
                "new schema IDs, subject versions and flag versions may jump by millions, "
                    + "to avoid any that the source issues"
            )
        }
        if isFailover {
            plan.effects.append(
                "without --source nothing is compared: its latest writes are lost, and all that has no copy"
            )
        }
        for kind in Difference.Kind.allCases {
            let found = differences.filter { $0.kind == kind }.map(\.description)
            guard !found.isEmpty else { continue }
            kind.add(found.abridged(separator: "; "), to: &plan)
        }
        if isFailover { plan.accept(plan.namesToAccept.filter { $0 != "incomplete-copy" }) }
        if let uncopiable {
            let fix = "restore them from a backup after the promotion, and accept this risk"
            plan.add(.loss, CachePrefixResource.dataRisk, uncopiable, fix: fix)
        }
        let behind = copies.compactMap { copy in copy.shortfall.map { "\(copy.subject): \($0)" } }
        if !behind.isEmpty {
            let fix = "repeat the source's last writes on the target, or select only other copies"
            plan.add(.loss, "uncopied-data", behind.abridged(separator: "; "), fix: fix)
        }
        return plan
    }

    /// Why the comparison with the source is incomplete, which only a failover can do without.
    public var comparisonFailure: (cause: String, fix: String)? {
        let unread = differences.filter { $0.kind == .unreadSource }.map(\.description)
        if let problem = sourceProblem ?? unread.first {
            let fix = "check the source's endpoints, CA file and login"
            return ("the source cannot be compared: \(problem)", fix)
        }
        guard !selectionProblems.isEmpty else { return nil }
        let fix = "name what to compare with --topics and --keyspaces"
        return (selectionProblems.abridged(separator: "; "), fix)
    }
}

extension MirrorReport.Difference.Kind {
    fileprivate func add(_ text: String, to plan: inout LossPlan) {
        let wait = "stop the source's clients, and let the mirror run until it has caught up"
        switch self {
        case .unreadSource, .unknownSelection: break
        case .incomplete:
            plan.add(.loss, "incomplete-copy", text, fix: "let the mirror or restore finish")
        case .blocked:
            plan.add(.loss, "blocked-copy", text, fix: "unblock the copy, or select only others")
        case .uncopied: plan.add(.loss, "uncopied-data", text, fix: wait)
        case .mismatch: plan.add(.loss, "differing-copy", text, fix: wait)
        case .group:
            let fix =
                "stop the group's members on both clusters while the mirror runs, or use --exclude-groups"
            plan.add(.loss, "uncopied-groups", text, fix: fix)
        }
    }
}

extension MirrorReport.Copy {
    /// The highest revision that the source may have given out.
    ///
    /// It is nil for a topic. No client sees a service's revisions, but a jump tells it of lost writes.
    var revisionFloor: Int64? {
        guard kind == .keyspace, !name.hasPrefix("__martlet") || !differences.isEmpty,
            let position = positions.first
        else { return nil }
        let known = max(position.copied, position.sourceEnd ?? 0)
        return differences.isEmpty ? known : known + Limits.revisionGap
    }
}
