public import MartletModel

/// Something that a client makes a coordinator keep, by its stored ID.
public enum CoordinatorItem: Sendable, Hashable {
    case group(ByteSlice)
    case shareGroup(ByteSlice)
    case transaction(ByteSlice)

    public var id: ByteSlice {
        switch self {
        case .group(let id), .shareGroup(let id), .transaction(let id): id
        }
    }

    /// The memory of a consumer group that has only these offsets.
    public static func bytes(ofGroup id: ByteSlice, with commits: [OffsetCommit]) -> Int {
        CoordinatorResource.stateBytes.cost(of: .group(id)) + Footprint.growth(by: commits, of: nil)
    }

    /// A copy that does not keep a request in memory.
    public var compacted: CoordinatorItem {
        switch self {
        case .group: .group(id.compacted)
        case .shareGroup: .shareGroup(id.compacted)
        case .transaction: .transaction(id.compacted)
        }
    }
}

/// A limit of one coordinator that its items count against.
public enum CoordinatorResource: Int, Sendable, CaseIterable {
    case groups, shareGroups, transactionalIDs, longGroupIDBytes, stateBytes

    /// The groups' entries in a ListGroups response, whose 256 MiB must hold those of 16 coordinators.
    case listedBytes

    public func limit(_ settings: GroupSettings) -> Int {
        switch self {
        case .groups, .shareGroups: CoordinatorLimits.groupsMax
        case .transactionalIDs: CoordinatorLimits.transactionalIDsMax
        case .longGroupIDBytes: CoordinatorLimits.longGroupIDsBytesMax
        case .stateBytes: settings.stateBytesMax
        case .listedBytes: Footprint.listingMax
        }
    }

    /// What an item takes by existing, apart from its contents.
    public func cost(of item: CoordinatorItem) -> Int {
        switch (self, item) {
        case (.groups, .group), (.shareGroups, .shareGroup), (.transactionalIDs, .transaction): 1
        case (.longGroupIDBytes, .group(let id)):
            id.count > CoordinatorLimits.shortNameBytesMax ? id.count : 0
        // The state, the budget, and the leader's groups or EndTxn fence each have a copy of the ID.
        case (.stateBytes, .transaction(let id)):
            Footprint.entity + 3 * id.count + Footprint.markers
        case (.stateBytes, _): Footprint.entity + 3 * item.id.count
        case (.listedBytes, .group(let id)):
            id.count + Footprint.listEntry + CoordinatorLimits.shortNameBytesMax
        case (.listedBytes, .shareGroup(let id)): id.count + Footprint.listEntry
        case (.groups, _), (.shareGroups, _), (.transactionalIDs, _), (.longGroupIDBytes, _),
            (.listedBytes, .transaction):
            0
        }
    }
}

/// Estimates of memory, in bytes.
enum Footprint {
    /// A group, a member or a transactional ID without its names.
    static let entity = 512

    /// A producer's last marker in each of the 16 coordinators, none of which may reject it.
    static let markers = 16 * 64

    /// A partition or a name in a list, without its variable part.
    static let element = 64

    /// An offset without its metadata, in a hash table that is half full.
    static let offset = 112

    /// The table of a group's offsets in one topic, without the topic's name.
    static let offsetTable = 256

    /// A listed group without its ID and, for a consumer group, its protocol type.
    static let listEntry = 40
    static let listingMax = 16_700_000

    static func of(_ texts: [ByteSlice]) -> Int { texts.reduce(0) { $0 + element + $1.count } }

    static func ofMember(_ texts: ByteSlice?...) -> Int {
        texts.reduce(entity) { $0 + ($1?.count ?? 0) }
    }

    static func of(_ protocols: [JoinProtocol]) -> Int {
        protocols.reduce(0) { $0 + element + $1.name.count + $1.metadata.count }
    }

    static func of(_ member: ClassicMember) -> Int {
        ofMember(member.id, member.instance, member.clientID) + of(member.protocols)
    }

    static func of(_ member: ConsumerMember) -> Int {
        let partitionCount = member.assigned.count + member.target.count
        return ofMember(member.id, member.instance, member.clientID, member.rack, member.pattern)
            + of(member.subscription) + element * partitionCount
    }

    static func of(_ member: ShareMember) -> Int {
        ofMember(member.id, member.clientID, member.rack) + of(member.subscription)
    }

    static func growth(by commits: [OffsetCommit], of table: OffsetTable?) -> Int {
        var bytes = 0
        var previous: ByteSlice?
        for commit in commits {
            let (topic, old) = (commit.place.topic, table?.offset(of: commit.place))
            bytes += max(0, commit.metadata.count - (old?.metadata.count ?? 0))
            guard old == nil else { continue }
            let isNewTopic = topic != previous && table?.hasOffsets(in: topic) != true
            bytes += isNewTopic ? offset + offsetTable + topic.count : offset
            previous = topic
        }
        return bytes
    }
}

extension CoordinatorState {
    public var hasShareGroups: Bool { !shareGroups.isEmpty }

    /// The bytes that a command adds to its share group.
    public func growth(by command: ShareGroupCommand) -> Int {
        let record = shareGroups[command.group]
        let topics = command.topics.map(\.name).filter { record?.topic($0) == nil }
        let upserts: [ShareMember] = command.members
        return upserts.reduce(Footprint.of(topics)) { sum, member in
            let old = record?.member(member.id).map { Footprint.of($0) } ?? 0
            return sum + max(0, Footprint.of(member) - old)
        }
    }
}

extension TransactionRequest {
    /// The bytes that the request may add to its transactional ID; nil if it creates nothing.
    public var growth: Int? {
        switch self {
        case .initProducer(let request): request.transactionalID == nil ? nil : 0
        case .add(let request):
            Footprint.element * request.partitions.count + Footprint.of(request.groups)
        case .verify, .verifyOffsets, .end, .markersWritten, .describe, .list: nil
        }
    }
}

extension GroupCoordinator {
    /// Everything that the state holds, and the groups that are still forming, in a deterministic order.
    public func items(in state: CoordinatorState) -> [CoordinatorItem] {
        let forming = groups.keys.sorted().filter { state.group($0) == nil }
        var items = (state.groupIDs + forming).map(CoordinatorItem.group)
        items += state.shareGroupIDs.map(CoordinatorItem.shareGroup)
        return items + state.transactionalIDs.map(CoordinatorItem.transaction)
    }

    /// The memory of an item's contents, or nil if the item does not exist.
    public func footprint(of item: CoordinatorItem, in state: CoordinatorState) -> Int? {
        switch item {
        case .transaction(let id):
            guard let record = state.transaction(id) else { return nil }
            return Footprint.element * record.partitions.count + Footprint.of(record.groups)
        case .shareGroup(let id):
            guard let record = state.shareGroup(id) else { return nil }
            let topics = Footprint.of(Array(record.topicsByName.keys))
            let sorted: [ShareMember] = record.members
            return sorted.reduce(topics) { $0 + Footprint.of($1) }
        case .group(let id):
            let (stored, classic, consumers) = (state.group(id), groups[id], consumerGroups[id])
            guard stored != nil || classic != nil || consumers != nil else { return nil }
            var bytes = stored?.offsets.footprint ?? 0
            for (_, pending) in stored?.pending ?? [:] { bytes += pending.offsets.footprint }
            for member in stored?.record?.members ?? [] { bytes += member.assignment.count }
            for (_, member) in classic?.members ?? [:] { bytes += Footprint.of(member) }
            for (member, _) in classic?.expected ?? [:] { bytes += Footprint.ofMember(member) }
            bytes += consumers?.record.members.footprint ?? 0
            return bytes
        }
    }

    /// The group that a request may create or enlarge, and by how many bytes; nil if it does neither.
    public func growth(
        by request: GroupRequest,
        in state: CoordinatorState
    ) -> (group: ByteSlice, bytes: Int)? {
        switch request {
        case .join(let join):
            let old = groups[join.group]?.members[join.member].map { Footprint.of($0) } ?? 0
            let new =
                Footprint.ofMember(join.member, join.instance, join.clientID)
                + Footprint.of(join.protocols)
            return (join.group, max(0, new - old))
        case .sync(let sync) where !sync.assignments.isEmpty:
            let stored = state.group(sync.identity.group)?.record?.members ?? []
            let old = stored.reduce(0) { $0 + $1.assignment.count }
            let new = sync.assignments.reduce(0) { $0 + $1.assignment.count }
            return (sync.identity.group, max(0, new - old))
        case .commitOffsets(let commit):
            let id = commit.identity.group
            return (id, Footprint.growth(by: commit.commits, of: state.group(id)?.offsets))
        case .commitInTransaction(let commit):
            return (commit.identity.group, Footprint.growth(by: commit.offsets.commits, of: nil))
        case .consumerHeartbeat(let beat) where beat.epoch >= ConsumerEpoch.joining:
            let old = consumerGroups[beat.group]?.record.member(beat.member).map {
                Footprint.of($0)
            }
            guard old != nil || beat.epoch == ConsumerEpoch.joining else { return nil }
            let new =
                Footprint.ofMember(
                    beat.member,
                    beat.instance,
                    beat.clientID,
                    beat.rack,
                    beat.pattern
                )
                + Footprint.of(beat.subscription ?? [])
            return (beat.group, max(0, new - (old ?? 0)))
        case .sync, .consumerHeartbeat, .heartbeat, .leave, .fetchOffsets, .endOffsets,
            .describeConsumers, .describe, .list, .deleteGroups, .deleteOffsets, .forgetTopics:
            return nil
        }
    }
}
