public import MartletModel

/// What a service keeps in memory of one tenant's system keyspace.
///
/// A tenant's admins can write to the keyspace directly, so a view must skip entries that it cannot decode.
/// Its memory must stay below what `ViewCost` counts for the live entries.
public protocol KeyspaceView: Sendable {
    /// The keyspace keeps between this many revisions and twice as many, which count towards quotas.
    ///
    /// Nothing else compacts it unless the operator sets that up. A node that lags further reloads its view.
    static var historyRevisions: Int64 { get }

    init()
    mutating func put(_ entry: KeyValue)
    mutating func remove(_ key: ByteSlice)
}

extension KeyspaceView {
    public static var historyRevisions: Int64 { 2_000 }
}

/// A view as of one revision.
public struct ViewSnapshot<View: KeyspaceView>: Sendable {
    public internal(set) var view = View()

    /// Zero if the keyspace does not exist; it starts again if the keyspace is dropped or restored.
    public internal(set) var revision: Int64 = 0

    var group: GroupID?

    /// A number that differs once the keyspace has been dropped and created again.
    public var incarnation: UInt64 { group?.number ?? 0 }
}

extension Dictionary {
    /// Removes a key, and shrinks a table that has become sparse, which `removeValue` never does.
    @discardableResult
    public mutating func release(_ key: Key) -> Value? {
        let value = removeValue(forKey: key)
        if capacity > 3 * count { self = [:].merging(self) { $1 } }
        return value
    }
}

extension Dictionary where Key: Comparable {
    /// The values in the order of their keys, for effects that must not depend on hash order.
    public var valuesByKey: [Value] { sorted { $0.key < $1.key }.map(\.value) }
}
