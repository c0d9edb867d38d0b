/// The limits of this folder, each with its reason.
enum AccessLimits {
    /// All users and roles of a keyspace in memory, and in one part of a snapshot's work: some hundred
    /// thousand of them.
    static let bytesMax = 16 << 20

    /// What a user, a role or a permission costs beside its names and keys.
    static let recordOverheadBytes = 64

    /// Permissions of one role: each change puts the ranges of all of them together, in which time
    /// nothing else is applied.
    ///
    /// As many take about a millisecond.
    static let permissionsOfRoleMax = 10_000

    /// A snapshot that says more was written by nobody, and the next change would have no number.
    static let revisionMax = UInt64(Int64.max)

    /// The salt and keys of an imported credential; SCRAM-SHA-512 with the longest salt has 256 bytes.
    static let credentialBytesMax = 256
}
