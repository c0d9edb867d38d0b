/// The principal of an ACL, such as `User:bob`; two are equal if they are written with the same bytes.
public struct ACLPrincipal: Sendable, Hashable {
    static let userPrefix = "User:"
    private static let groupPrefix = "Group:"

    let written: ExactName

    /// The text after `User:`; nil for any other principal type.
    let user: ExactName?

    /// The text after `Group:`.
    let group: ExactName?

    /// Nil unless `user` is a distinguished name.
    let subject: CertificateSubject?

    init(_ text: String) {
        written = ExactName(text)
        user = written.removing(prefix: Self.userPrefix).map(ExactName.init)
        group = written.removing(prefix: Self.groupPrefix).map(ExactName.init)
        subject = user.flatMap { CertificateSubject($0.text) }
    }

    public static func == (left: Self, right: Self) -> Bool { left.written == right.written }

    public func hash(into hasher: inout Hasher) { hasher.combine(written) }

    /// The user that Martlet's own APIs mean by a name, in which the prefix `User:` is optional.
    public static func userName(in text: String) -> String {
        ExactName(text).removing(prefix: userPrefix) ?? text
    }

    public static func isGroup(_ text: String) -> Bool { text.utf8.starts(with: groupPrefix.utf8) }

    /// The reverse of ``shortened(_:)``.
    public static func principal(named text: String) -> String {
        isGroup(text) ? text : userPrefix + userName(in: text)
    }

    /// Removes the prefix `User:`, unless the rest would then be read as another user or a group.
    public static func shortened(_ text: String) -> String {
        let name = userName(in: text)
        return name.utf8.starts(with: userPrefix.utf8) || isGroup(name) ? text : name
    }

    /// The common name that a distinguished name stands for.
    ///
    /// A grant has none: it may have been stored for a user whose name is the whole text, and must not
    /// reach a second one.
    func commonName(isGrant: Bool) -> ExactName? { isGrant ? nil : subject?.commonName }

    /// Whether the principal names a user that has these ``TenantRecord/names(ofUser:)``.
    func matches(_ names: [ExactName], isGrant: Bool) -> Bool {
        if isGrant { return user != nil && names.first == user }
        return names.contains { $0 == user || $0 == subject?.commonName }
    }

    /// Whether a deny rule applies; it covers lookalikes, which earlier releases also denied.
    func denies(_ names: [ExactName]) -> Bool {
        func isNamed(_ own: ExactName?) -> Bool {
            names.contains { $0 == own || own?.isLookalike(of: $0.text) == true }
        }
        return isNamed(user) || isNamed(subject?.commonName)
    }
}
