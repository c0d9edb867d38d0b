// The errors that concern a whole unit. Released nodes send them to their peers as text, so the phrases below are
// part of the peer protocol, and `UnitErrorTests` pins them.
extension CommandError {
    private static let rejectionSubject = "the prefix's keyspace "
    private static let sizeReason = "request is too large"
    private static let unknownEnding = "may or may not have been executed"

    public static let unknownOutcome = CommandError(
        "CLUSTERDOWN a node failed during the command, which \(unknownEnding)"
    )

    /// The cache's own refusal to use the rest of a keyspace's quota.
    public static let noRoom = CommandError(
        "OOM \(rejectionSubject)is nearly full: delete keys and compact it, "
            + "or set the prefix with --compact"
    )

    public static func valueTooLarge(limit: Int) -> CommandError {
        CommandError(
            "OOM \(rejectionSubject)rejected a key: \(entryTooLarge(limit: limit).message)"
        )
    }

    /// A keyspace's error for a call; `isAboutSize` says that smaller calls may succeed.
    public init(keyspaceError reason: String, isAboutSize: Bool) {
        let ending = isAboutSize && !reason.hasSuffix(Self.sizeReason) ? ": \(Self.sizeReason)" : ""
        self.init("ERR \(Self.rejectionSubject)rejected the command: \(reason)\(ending)")
    }

    /// Whether an owner has rejected all that it got of a unit.
    var rejectsUnit: Bool { message.hasPrefix(Self.rejectionSubject) || self == .tooMuchWork }

    public var isAboutCommitSize: Bool { rejectsUnit && text.hasSuffix(Self.sizeReason) }

    public var isUnknownOutcome: Bool { text.hasSuffix(Self.unknownEnding) }

    /// The error of one part of a command or transaction, as that of the whole, given that another has run.
    public var partial: CommandError {
        if isUnknownOutcome { return self }
        guard !text.hasSuffix("was not executed") else { return .unknownOutcome }
        return CommandError(
            "CLUSTERDOWN a part of the command failed (\(text)), and the rest \(Self.unknownEnding)"
        )
    }
}
