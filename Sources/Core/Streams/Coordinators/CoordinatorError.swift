/// A coordinator error; the raw values are Kafka's error codes.
public enum CoordinatorError: Int16, Error, Sendable {
    /// The offset's metadata is longer than `GroupSettings.offsetMetadataBytesMax`.
    case offsetMetadataTooLarge = 12

    /// The new leader has not yet applied all entries of earlier terms.
    case coordinatorLoadInProgress = 14

    /// The group is being deleted or a proposal failed; the client should retry.
    case coordinatorNotAvailable = 15

    /// This node is not the leader; the client must find the coordinator again.
    case notCoordinator = 16

    /// The request's generation is not current; the member must rejoin.
    case illegalGeneration = 22

    /// The member's protocols are incompatible with the group's.
    case inconsistentGroupProtocol = 23
    case invalidGroupID = 24

    /// The member is unknown and must rejoin without a member ID.
    case unknownMemberID = 25

    /// Outside of `CoordinatorLimits.sessionTimeoutMin ... sessionTimeoutMax`.
    case invalidSessionTimeout = 26

    /// The member must rejoin.
    case rebalanceInProgress = 27

    /// More partitions than `CoordinatorLimits.offsetsMax`.
    case invalidCommitOffsetSize = 28

    /// The request is inconsistent or exceeds a limit.
    case invalidRequest = 42

    /// The producer ID has a newer epoch.
    case invalidProducerEpoch = 47

    /// No transaction is open, or the opposite outcome was already decided.
    case invalidTransactionState = 48

    /// The producer ID is not that of the transactional ID.
    case invalidProducerIDMapping = 49

    /// The timeout is not positive or exceeds `TransactionSettings.timeoutMax`.
    case invalidTransactionTimeout = 50

    /// Another operation on the transactional ID is in progress; the client should retry.
    case concurrentTransactions = 51

    /// More groups than `CoordinatorLimits.groupsMax`; delete some.
    case policyViolation = 44
    case nonEmptyGroup = 68
    case groupIDNotFound = 69

    /// Join again with the ID that the answer has (KIP-394).
    case memberIDRequired = 79

    /// More members than `CoordinatorLimits.membersMax`.
    case groupMaxSizeReached = 81

    /// Another member has taken over the instance ID (KIP-345).
    case fencedInstanceID = 82

    /// A member is subscribed to the topic.
    case groupSubscribedToTopic = 86

    /// A transaction that is not decided yet holds an offset (KIP-447); try again.
    case unstableOffsetCommit = 88

    /// A newer producer owns the transactional ID; this error is fatal.
    case producerFenced = 90
    case transactionalIDNotFound = 105

    /// The member must release all partitions and rejoin.
    case fencedMemberEpoch = 110

    /// The static member under that instance ID must leave first.
    case unreleasedInstanceID = 111

    /// Only `uniform` and `range` are known.
    case unsupportedAssignor = 112

    /// Try again with the epoch that the next heartbeat brings.
    case staleMemberEpoch = 113

    /// The pattern is not valid RE2 syntax or exceeds a complexity limit.
    case invalidRegularExpression = 128

    /// Abort the transaction and begin another (KIP-890).
    case transactionAbortable = 120
}
