public import MartletModel

extension Shard {
    /// The size at which a keyspace raises `NOSPACE`, if it has one.
    public func quotaBytes(of group: GroupID) -> Int? {
        keyspaces.quotaBytes(of: group)
    }

    /// Whether some node's disk or memory for keys is so full that deleted data should be freed at once.
    public var isShortOfRoom: Bool { keyspaces.isShortOfRoom }
}
