public import MartletController
public import MartletStorage

/// The command kinds of a node's state machines, and the feature level that each needs.
public struct CommandCatalog: Sendable {
    private var levels = [FeatureLevel?](repeating: nil, count: CommandKind.count)

    /// A catalog of the control group's commands.
    public init() {
        let newest: [CommandKind] = [.deleteOwner, .trashTenant]
        add(MetadataLayouts.commands.cases.map(\.tag).filter { !newest.contains($0) })
        add(newest, since: .safeDefaults)
    }

    public mutating func add(_ kinds: [CommandKind], since level: FeatureLevel = .previousRelease) {
        for kind in kinds {
            precondition(self[kind] == nil, "\(kind) is already registered")
            levels[Int(kind.rawValue)] = level
        }
    }

    /// Nil for a kind that this version does not know.
    public subscript(kind: CommandKind) -> FeatureLevel? { levels[Int(kind.rawValue)] }
}

// The control group's commands; `MetadataLayouts.commands` maps them to `ClusterRecord`.
extension CommandKind {
    public static let registerNode = CommandKind(32)
    public static let createKeyspace = CommandKind(33)
    public static let dropKeyspace = CommandKind(34)
    public static let createPlacedKeyspace = CommandKind(35)
    public static let setKeyspacePolicy = CommandKind(36)
    public static let locateNode = CommandKind(37)
    public static let drainMember = CommandKind(38)
    public static let startMoves = CommandKind(39)
    public static let chooseControlVoters = CommandKind(31)
    public static let foundMembers = CommandKind(40)
    public static let addMember = CommandKind(41)
    public static let promoteMember = CommandKind(42)
    public static let removeMember = CommandKind(43)
    public static let updateMember = CommandKind(44)
    public static let advanceRemoval = CommandKind(45)

    /// Another control command, with the members that are down.
    public static let withLiveness = CommandKind(46)

    /// Another control command, with the replica capacities that it must respect.
    public static let withCapacities = CommandKind(47)

    /// Another control command, with the conditions under which it applies.
    public static let withConditions = CommandKind(97)

    public static let createTopic = CommandKind(48)
    public static let dropTopic = CommandKind(49)
    public static let addPartitions = CommandKind(50)
    public static let configureTopic = CommandKind(51)
    public static let foundCoordinators = CommandKind(52)
    public static let movePartition = CommandKind(53)
    public static let concludeMove = CommandKind(54)
    public static let wantLeaders = CommandKind(55)
    public static let changeUser = CommandKind(56)
    public static let dropUser = CommandKind(57)
    public static let deleteOwner = CommandKind(117)
    public static let createPlacedTopic = CommandKind(58)
    public static let addPlacedPartitions = CommandKind(59)
    public static let throttleCopies = CommandKind(60)
    public static let configureGroup = CommandKind(61)
    public static let configureCluster = CommandKind(62)
    public static let configureVoters = CommandKind(88)
    public static let changeTenancy = CommandKind(63)
    public static let changeTenantAccess = CommandKind(80)
    public static let changeCache = CommandKind(30)
    public static let changeTrash = CommandKind(96)
    public static let trashTenant = CommandKind(110)
}
