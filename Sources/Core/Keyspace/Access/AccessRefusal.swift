/// Why somebody may not do something, or why users and roles cannot be changed like that.
public enum AccessRefusal: Error, Sendable, Equatable {
    // Who asks.

    /// Only users may, and the caller has not said who he is.
    case notLoggedIn

    /// The login is of nobody any longer: the password was changed, or the user deleted.
    case loginEnded

    case permissionDenied

    // What cannot be changed.

    /// Without a user `root` who has the role `root` nobody could disable authentication again.
    case rootUserMissing
    case rootRoleMissing

    /// Would take from `root` what keeps the keyspace manageable, or grants a range without keys.
    case invalidManagement

    case userNameEmpty
    case userExists
    case userNotFound
    case roleNameEmpty
    case roleExists
    case roleNotFound
    case roleNotGranted
    case permissionNotGiven
    case permissionNotGranted

    /// The users and roles take as much memory as they may, or a role has as many permissions.
    case tooMany

    /// A change that says nothing, or a snapshot's record that no table can have written.
    case malformed
}
