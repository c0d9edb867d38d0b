internal import MartletBackup
internal import MartletHost
internal import MartletModel

/// A group of a backup whose offsets the cluster rejects, because of the group that has its ID now.
struct GroupConflict: Sendable {
    enum Reason {
        case members

        /// `isShared` describes the backup's group.
        case otherType(isShared: Bool)

        func error(failure: String = "its offsets cannot be restored") -> CLIError {
            switch self {
            case .members:
                CLIError(
                    failure: failure,
                    cause: "the group has members",
                    fix: "stop its consumers"
                )
            case .otherType(let isShared):
                CLIError(
                    failure: failure,
                    cause: "a \(isShared ? "consumer" : "share") group has its ID",
                    fix: "delete that with 'martlet \(isShared ? "group" : "queue") delete'"
                )
            }
        }
    }

    let id: ByteSlice

    /// The topics in which the backup's group has offsets.
    let topics: Set<String>
    let reason: Reason
}
