public import MartletController
internal import MartletEnvironment
internal import MartletKeyspace
public import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// Why a node's data cannot become a cluster.
public enum ForcedRecoveryError: Error, Sendable, Equatable, CustomStringConvertible {
    case noMetadata
    case notMember
    case newerVersion

    /// The named survivor belongs to a cluster that only shares this one's ID.
    case otherHistory(String)
    case notCopied([String])
    case unreadable(RecoveryError)
    case writeFailed(String)

    public var description: String {
        switch self {
        case .noMetadata: "it holds no cluster metadata: the node never took part in a cluster"
        case .notMember: "the node was removed from its cluster, or had not finished joining it"
        case .newerVersion: "its metadata was written by a newer version of Martlet"
        case .otherHistory(let name):
            "the data of \(name) is from another cluster with the same node names"
        case .notCopied(let reasons):
            "cannot copy \(reasons.count) of the partitions: "
                + reasons.prefix(3).joined(separator: "; ")
        case .unreadable(let error): "\(error)"
        case .writeFailed(let reason): reason
        }
    }
}

/// The plan that makes one node a cluster with the survivors' best copy of each group (docs/design/membership.md).
///
/// Every log is kept to its end, because an acknowledged write may be committed without this node knowing.
/// Groups that are finished are left alone, so planning again after a crash yields the remaining work.
public struct ForcedRecovery: Sendable {
    public enum Scope: Sendable, Equatable {
        /// Removes all other members, and takes over every group.
        case cluster(recreatesLostPartitions: Bool)

        /// Only recreates lost partitions; does nothing unless the node is the only member.
        case lostPartitions
    }

    public private(set) var report = RecoveryReport()

    /// The metadata at the end of the best control log, before any member is removed.
    public let image: MetadataImage

    /// The control group's other voters, and how many of them form a quorum with this node.
    public let otherVoters: [NodeID]
    public let otherVotersForQuorum: Int

    /// The groups whose data on this node is deleted first, indexed by shard.
    private(set) var erased: [[GroupID]]
    private(set) var takeovers: [Takeover] = []
    private(set) var control: Takeover?

    /// The keyspaces with values that no survivor has intact.
    private var lackingValues: Set<GroupID> = []

    /// The offsets that the partitions skip; coordinators are planned after them.
    private var gaps: [TopicPartition: Range<Offset>] = [:]

    private let scope: Scope
    private let survey: RecordSurvey

    /// Milliseconds since 1970.
    private let now: Int64

    /// The recovering node comes first.
    private let survivors: [Survivor]

    /// How many members the cluster has ever removed, including in this recovery.
    private let removedCount: Int

    /// The term of groups without a log.
    ///
    /// It is the control group's, which grows with every recovery.
    private let firstTerm: Term

    private var node: NodeID { survivors[0].node }

    public init(
        _ scope: Scope,
        on own: Survivor,
        from others: [Survivor] = [],
        survey: RecordSurvey = RecordSurvey(),
        at now: Int64
    ) throws(ForcedRecoveryError) {
        (self.scope, survivors, self.survey, self.now) = (scope, [own] + others, survey, now)
        let metadata = try Self.choose(seeded: .control, among: survivors)
        image = try metadata.best.replica.replayedMetadata()
        guard image.isFounded else { throw .noMetadata }
        if !others.isEmpty { try Self.checkHistory(of: survivors, is: image) }
        guard image.member(own.node) != nil else { throw .notMember }
        let latest = metadata.best.replica.latestConfiguration.voters.map { NodeID($0.number) }
        let voters = latest.isEmpty ? image.votingMembers : latest
        otherVoters = voters.filter { $0 != own.node }
        otherVotersForQuorum = voters.count / 2 + (voters.contains(own.node) ? 0 : 1)
        erased = own.held.map { _ in [] }
        var recovered = Self.removingMembers(besides: own.node, from: image)
        if !metadata.isSettled { recovered = Self.skippingIdentifiers(in: recovered) }
        removedCount = recovered.removed.count
        firstTerm = Term(metadata.term.number + (metadata.isSettled ? 0 : IdentifierGap.terms))
        guard scope != .lostPartitions || image.members.count == 1 else { return }
        report.removedMembers = image.members.map(\.id).filter { $0 != own.node }
        if scope != .lostPartitions { try recoverCluster(metadata, as: recovered) }
        for wanted in WantedGroup.all(image) where wanted.id > .lastReserved { try recover(wanted) }
    }

    private static func choose(
        seeded group: GroupID,
        among survivors: [Survivor]
    ) throws(ForcedRecoveryError) -> CopyChoice {
        CopyChoice(
            try survivors.map { (each) throws(ForcedRecoveryError) in try each.copy(ofSeeded: group)
            }
        )
    }

    /// A rebuilt cluster has its predecessor's ID, and logs of the two must not be compared
    /// (docs/design/membership.md).
    private static func checkHistory(
        of survivors: [Survivor],
        is image: MetadataImage
    ) throws(ForcedRecoveryError) {
        for survivor in survivors {
            let identity = try survivor.copy(ofSeeded: .control).replica.replayedMetadata().identity
            let directory = image.node(survivor.node)?.watermark.incarnation ?? .unknown
            guard directory == .unknown || directory == survivor.incarnation,
                identity == nil || image.identity == nil || identity == image.identity
            else { throw .otherHistory(survivor.name) }
        }
    }

    /// Leaves `node` as the only member, with all replicas.
    ///
    /// The node may have missed topics and longer retentions, so this also pauses automatic deletion.
    private static func removingMembers(
        besides node: NodeID,
        from image: MetadataImage
    ) -> MetadataImage {
        var records: [ClusterRecord] = []
        if image.member(node)?.isLearner == true { records.append(.memberPromoted(node)) }
        if image.isLeaving(node) { records.append(.memberRemoval(node, .cancel)) }
        if image.isDrained(node) { records.append(.memberDrained(node, false)) }
        records += image.members.filter { $0.id != node }.map { .memberRemoved($0.id) }
        if image.identity != nil { records.append(.identityRetired) }
        if image.deletionPause == nil {
            records.append(.deletionPaused("forced recovery", topic: nil))
        }
        var controller = Controller(image: image)
        for record in records { _ = controller.apply(record) }
        return controller.image
    }

    /// Also founds the coordinators, which the lost nodes may have done, so that they skip producer IDs.
    private static func skippingIdentifiers(in image: MetadataImage) -> MetadataImage {
        var image = image
        image.skip(groups: IdentifierGap.groups, brokers: IdentifierGap.brokers)
        image.skip(tenants: IdentifierGap.tenants)
        var controller = Controller(image: image)
        // This includes the services' keyspaces whose creation the survivors have missed.
        let services = image.tenancy.tenants.flatMap { tenant in
            SystemKeyspaceName.issuingIdentifiers.map { tenant.qualify($0.rawValue) }
        }
        if let reset = image.resettingIdentifiers(of: services) { _ = controller.apply(reset) }
        _ = controller.apply(.coordinatorsFounded)
        return controller.image
    }

    /// The control group and the default keyspace come online with whatever they have.
    private mutating func recoverCluster(
        _ metadata: CopyChoice,
        as recovered: MetadataImage
    ) throws(ForcedRecoveryError) {
        note("cluster metadata", outcome(of: metadata), metadata)
        if recovered != image || !metadata.own.replica.storesConfiguration {
            control = Takeover(metadata, with: .control(recovered), in: nextTerm(of: metadata))
        }
        let keys = try Self.choose(seeded: .defaultKeyspace, among: survivors)
        if try keys.needsTakeover() || !keys.own.replica.storesConfiguration { try takeOver(keys) }
        note("keyspace \(KeyspaceName.ofDefault)", outcome(of: keys), keys)
        let founded = WantedGroup.all(recovered).filter { $0.id > image.lastGroup }
        for wanted in founded { try takeOver(CopyChoice([survivors[0].copy(of: wanted)])) }
        discardUnknownGroups(besides: founded.map(\.id))
    }

    /// Nothing says which topic or keyspace a group is that the metadata has missed or forgotten.
    private mutating func discardUnknownGroups(besides founded: [GroupID]) {
        let stored = Set(survivors.flatMap(\.held).flatMap(\.groups)).subtracting(founded)
        for group in stored.sorted() where group > image.lastGroup {
            report.groups.append(.init(name: "group \(group)", outcome: .discarded))
            for (shard, held) in survivors[0].held.enumerated() where held.has(group) {
                erased[shard].append(group)
            }
        }
    }

    private mutating func recover(_ wanted: WantedGroup) throws(ForcedRecoveryError) {
        let choice = CopyChoice(
            try survivors.map { (each) throws(ForcedRecoveryError) in
                var copy = try each.copy(of: wanted)
                copy.finding = survey.findingsByGroup[wanted.id]?[each.node]
                return copy
            }
        )
        let best = choice.best
        // An intact founder's empty log is a prefix like any other: the group is new.
        let isNew = choice.copies.contains {
            $0.replica.lastIndex == .zero && !$0.replica.isDamaged
                && wanted.founders.contains($0.node)
        }
        let isLost = best.replica.lastIndex == .zero && !isNew
        guard scope != .lostPartitions || isLost && wanted.kind == .partition else { return }
        guard try choice.needsTakeover() else { return note(wanted.name, .recovered, choice) }
        if isLost, !recreates(wanted) { return note(wanted.name, .lost, choice) }
        try takeOver(choice)
        if isLost {
            note(wanted.name, .recreated, choice)
        } else {
            let isCurrent = wanted.isHeld(by: best.node) && !wanted.isArriving(at: best.node)
            note(wanted.name, isCurrent ? outcome(of: choice) : .incomplete, choice)
        }
    }

    private func outcome(of choice: CopyChoice) -> RecoveryReport.Outcome {
        choice.best.replica.isDamaged || choice.lacksRecords
            || choice.best.replica.lastIndex == .zero
            || lackingValues.contains(choice.best.replica.id)
            ? .incomplete : .recovered
    }

    /// An empty keyspace would have no users and accept anyone, so it is never recreated.
    ///
    /// Nor is a partition whose topic is pinned to other regions.
    private func recreates(_ wanted: WantedGroup) -> Bool {
        guard wanted.kind == .partition else { return wanted.kind == .coordinator }
        return scope != .cluster(recreatesLostPartitions: false) && isInRegions(of: wanted.id)
    }

    private func isInRegions(of group: GroupID) -> Bool {
        let policy = image.partition(of: group)?.topic.policy ?? image.keyspace(of: group)?.policy
        let regions = policy?.regions ?? []
        return regions.isEmpty || regions.contains(image.region(of: node) ?? "")
    }

    private func nextTerm(of choice: CopyChoice) -> Term {
        let term = Term(choice.term.number + IdentifierGap.terms)
        return choice.best.replica.lastIndex == .zero ? max(term, firstTerm) : term
    }

    private mutating func takeOver(_ choice: CopyChoice) throws(ForcedRecoveryError) {
        let term = nextTerm(of: choice)
        let takeover =
            try advancedState(of: choice).map { Takeover(choice, with: $0, in: term) }
            ?? Takeover(
                partition: choice,
                appending: offsetSkip(for: choice),
                in: max(term, IdentifierGap.partitionTerm(at: now))
            )
        if takeover.erases, survivors[0].held[takeover.shard.number].has(takeover.group) {
            erased[takeover.shard.number].append(takeover.group)
        }
        takeovers.append(takeover)
    }

    /// The command that takes a partition past the offsets that the lost nodes may have assigned.
    ///
    /// A mirror or a restore that fills the topic assigns its offsets, and skips them when it ends.
    private mutating func offsetSkip(for choice: CopyChoice) -> ByteSlice? {
        guard image.level ?? .first >= .safeDefaults,
            let partition = choice.best.replica.replayedPartition()
        else { return nil }
        let place = image.partition(of: choice.own.replica.id)
        guard place?.topic.isImported != true || partition.imports == .finished else { return nil }
        let end = partition.highWatermark.resumed(at: now)
        if let (topic, index) = place, !partition.imports.isActive {
            let key = TopicPartition(
                topic: ByteSlice(topic.coordinatorKey),
                partition: Int32(index)
            )
            gaps[key] = partition.highWatermark..<end
        }
        let header = CommandHeader(
            kind: .changePartition,
            origin: NodeID(0),
            sequence: 0,
            time: partition.time
        )
        return PartitionCommand.skip(to: end).encoded
            .withUnsafeBytes { header.payload($0) }
    }

    /// A keyspace or coordinator at the end of its best log, with its counters advanced; nil for a partition.
    private mutating func advancedState(
        of choice: CopyChoice
    ) throws(ForcedRecoveryError) -> SnapshotSource? {
        let replica = choice.best.replica
        switch replica.source {
        case .keyspace(let stored): return .keyspace(try advance(stored.keyspace, of: choice))
        case .coordinator(var state):
            replica.replay(over: &state)
            let count = IdentifierGap.producers(
                after: state.producersTaken,
                removedMembers: removedCount,
                at: now
            )
            state.retireProducers(
                ofCoordinator: image.coordinators.firstIndex { $0.group == replica.id } ?? 0,
                skipping: count
            )
            state.moveOffsets(across: gaps)
            return .coordinator(state)
        case .partition, .control, .encoded: return nil
        }
    }

    /// Saving the result copies the values that the node lacks from the other survivors.
    private mutating func advance(
        _ stored: Keyspace,
        of choice: CopyChoice
    ) throws(ForcedRecoveryError) -> KeyspaceReplica {
        let (best, values) = (choice.best.replica, SurvivorValues(choice))
        let finding = survey.values[best.id] ?? SurvivorValues.Finding()
        var result = KeyspaceReplica(stored, files: values.ownFiles)
        let isWhole: Bool
        do throws(StorageError) {
            isWhole = try best.replay(over: &result.keyspace, reading: values)
            if !isWhole || finding.lacksValues { lackingValues.insert(best.id) }
            // The new snapshot voids the sleep records, so it must contain their time.
            if isWhole, result.keyspace.leaseCount > 0, let time = sleptTime(of: best) {
                _ = result.keyspace.apply(.advanceTime, at: time)
            }
        } catch {
            throw .unreadable(.storage(error))
        }
        if !choice.isSettled || !isWhole, result.keyspace.assignsRevisions {
            let known = result.keyspace.revision.number
            let bump = IdentifierClock.next(after: known, at: now) - known
            // It fails only for a revision that an import has set close to the limit.
            try? result.keyspace.bumpRevision(by: bump, from: .restore)
        }
        result.fetch = values.fetch
        result.flushesTail = true
        result.repairs = finding.damagedFiles.map { ValueFileRepair(number: $0) }
        return result
    }

    /// The latest time that any survivor reached in its sleep after the replica's last command.
    private func sleptTime(of replica: RecoveredReplica) -> GroupTime? {
        survivors.flatMap(\.held)
            .compactMap { held in held.sleepRecords.first { $0.group == replica.id } }
            .filter { replica.hasNoCommand(after: $0.index, in: $0.term) }
            .map(\.time).max()
    }

    private mutating func note(
        _ name: String,
        _ outcome: RecoveryReport.Outcome,
        _ choice: CopyChoice
    ) {
        let (best, id) = (choice.best, choice.own.replica.id)
        var group = RecoveryReport.Group(name: name, outcome: outcome, kept: .init(best))
        group.others = choice.copies.filter { $0.node != best.node }.compactMap { .init($0) }
        group.passedOver = choice.passedOver.map(\.name)
        group.unknown = (image.replicatedGroup(id)?.holders ?? image.members.map(\.id))
            .filter { holder in !survivors.contains { $0.node == holder } }.map(self.name(of:))
        group.leavesRegions = group.kept != nil && best.node != node && !isInRegions(of: id)
        report.groups.append(group)
    }

    /// A member's name, or its ID if it never started.
    public func name(of member: NodeID) -> String { image.node(member)?.name ?? member.hex }
}

extension TopicRecord {
    /// Whether a mirror or a restore is filling the topic.
    public var isImported: Bool { setting("import.source")?.isEmpty == false }
}

extension Keyspace {
    /// False while an import or a mirror supplies the revisions, or is about to.
    fileprivate var assignsRevisions: Bool {
        !isImporting && revisionMirror?.isPromoted != false && !(isMirror && revision == .initial)
    }
}
