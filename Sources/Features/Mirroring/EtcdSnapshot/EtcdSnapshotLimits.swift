/// The limits of this folder, each with its reason.
enum EtcdSnapshotLimits {
    /// A page with its overflow pages, which is read at once.
    ///
    /// bbolt leaves up to five entries in one page however large they are, and a value may have 32 MiB.
    static let pageBytesMax = 256 << 20

    /// Levels of a B+ tree, in which every branch has at least two children.
    static let treeDepthMax = 64

    /// The stored size of all users and roles, which are sorted in memory; a keyspace holds no more.
    static let accessBytesMax = 16 << 20

    /// The bytes that are read at once to compute a file's digest.
    static let bytesHashedAtOnce = 1 << 20
}
