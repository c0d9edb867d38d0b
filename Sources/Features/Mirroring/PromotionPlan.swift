internal import MartletController
internal import MartletHost
internal import MartletModel
public import MartletResources

extension MirrorReport {
    /// What a promotion would lose: one risk for each kind of difference and each omission.
    ///
    /// The risk of a failover stands for whatever is missing, except a copy that is inconsistent.
    public var plan: LossPlan {
        let chosen = copies.filter(\.isPromotable)
        var plan = LossPlan(
            comparisonFailure == nil ? "promote the target" : "fail over to the target"
        )
        if !chosen.isEmpty {
            plan.effects.append(
                "mirroring ends for good for \(chosen.map(\.subject.description).abridged())"
            )
        }
        let compacted = chosen.filter {
            $0.isBelowFloor && !$0.isOnEtcd && !$0.name.isPartitionName
        }
        if !compacted.isEmpty {
            plan.effects.append(
                "revisions continue above the source's, which compacts the history of "
                    + compacted.map(\.subject.description).abridged()
            )
        }
        let skipping = chosen.filter { $0.kind == .topic && !$0.isTranslated && !$0.isVerified }
        if !skipping.isEmpty {
            plan.effects.append(
                "offsets jump above any that the source may have issued in "
                    + skipping.map(\.subject.description).abridged()
            )
        }
        let counting = SystemKeyspaceName.issuingIdentifiers.map(\.rawValue)
        if chosen.contains(where: { $0.kind == .keyspace && counting.contains($0.name) }) {
            plan.effects.append(
                "new schema IDs, subject versions and flag versions may jump by millions, "
                    + "to avoid any that the source issues"
            )
        }
        for kind in Difference.Kind.allCases {
            let found = differences.filter { $0.kind == kind }.map(\.description)
            guard !found.isEmpty else { continue }
            kind.add(found.abridged(separator: "; "), to: &plan)
        }
        if let comparisonFailure {
            plan.accept(plan.namesToAccept.filter { $0 != "incomplete-copy" })
            plan.addFailover(because: comparisonFailure)
        }
        addRisks(of: chosen, to: &plan)
        let behind = copies.compactMap { copy in copy.shortfall.map { "\(copy.subject): \($0)" } }
        if !behind.isEmpty {
            let fix = "repeat the source's last writes on the target, or select only other copies"
            plan.add(.loss, "uncopied-data", behind.abridged(separator: "; "), fix: fix)
        }
        plan = LossPlan(plan.action, effects: plan.effects, risks: plan.risks + omissions.risks)
        plan.accept(acceptedRisks)
        return plan
    }

    /// Why the comparison with the source is incomplete, which makes a promotion a failover.
    private var comparisonFailure: String? {
        // Such a topic is an unfinished restore, which has no source.
        let chosen: [Copy] = copies.filter(\.isPromotable)
        if !chosen.isEmpty, chosen.allSatisfy({ $0.kind == .topic && $0.state == .incomplete }) {
            return nil
        }
        return sourceProblem ?? differences.first { $0.kind == .unreadSource }?.description
    }

    /// The guarantees that the target cannot keep.
    private func addRisks(of chosen: [Copy], to plan: inout LossPlan) {
        let repeating: [String] = chosen.filter { $0.isOnEtcd && $0.isBelowFloor }.map(
            \.subject.description
        )
        if !repeating.isEmpty {
            let text =
                "etcd cannot raise its revision, so \(repeating.abridged()) may repeat the source's"
            let fix =
                "promote a Martlet target; on etcd, restart all clients and reset stored fencing tokens"
            plan.add(.loss, "reused-revisions", text, fix: fix)
        }
        let prefixes: [UInt64?: [Copy]] = Dictionary(
            grouping: chosen.filter(\.name.isPartitionName)
        ) {
            DurablePartition(keyspaceName: $0.name)?.prefixID
        }
        if prefixes.values.contains(where: { $0.count > 1 && !$0.allSatisfy(\.isVerified) }) {
            let text =
                "a Redis transaction over several partitions of a prefix may be copied in part"
            plan.add(.unknown, "split-transactions", text, fix: Difference.Kind.waitFix)
        }
    }
}

extension LossPlan {
    mutating func addFailover(because cause: String) {
        add(
            .unknown,
            "failover",
            "the source cannot be compared (\(cause)), so its latest writes are lost, and all that has no copy",
            fix: "name the source with --source, and check its endpoints, CA file and login"
        )
    }
}

extension MirrorReport.Difference.Kind {
    fileprivate static let waitFix: String =
        "stop the source's clients, and let the mirror run until it has caught up"

    fileprivate func add(_ text: String, to plan: inout LossPlan) {
        let wait: String = Self.waitFix
        switch self {
        case .unreadSource, .omitted: break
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
    /// Whether it is known to have everything that the source has.
    var isVerified: Bool { differences.isEmpty }

    fileprivate var isBelowFloor: Bool { revisionFloor ?? 0 > targetRevision }

    /// The highest revision that the source may have given out.
    ///
    /// It is nil for a topic. No client sees a service's revisions, but a jump tells it of lost writes.
    var revisionFloor: Int64? {
        guard kind == .keyspace, !name.hasPrefix("__martlet") || !isVerified,
            let position = positions.first
        else { return nil }
        let known = max(position.copied, position.sourceEnd ?? 0)
        return isVerified ? known : IdentifierClock.next(after: known, at: wallTime())
    }
}
