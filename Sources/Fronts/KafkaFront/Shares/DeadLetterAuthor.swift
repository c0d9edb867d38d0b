internal import MartletController
internal import MartletModel

/// The caller that named a queue's dead-letter topic, with whose current permissions letters are written.
///
/// It is stored as a group setting that clients can neither see nor set, and that backups keep.
struct DeadLetterAuthor {
    static let settingName = "martlet.deadletterqueue.author"

    /// An older node changes the topic without its author, which then no longer applies.
    private let topic: String
    private let user: String?
    private let host: String

    /// The groups that its OIDC token claimed.
    private let groups: [String]

    /// When a user of its name had last been deleted; a later deletion is that of the author.
    private let lastDeletion: Int64

    init(of topic: String, _ scope: CallerScope) {
        self.topic = topic
        user = scope.identity.user
        host = scope.host
        // No rule can name any other group.
        groups = (scope.identity.proof?.groups ?? []).map(\.text).filter(UserRecord.isSound)
        lastDeletion = Self.lastDeletion(of: user, in: scope.tenant)
    }

    init?(stored text: String) {
        let lines = text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        guard lines.count >= 4, let time = Int64(lines[3]) else { return nil }
        topic = lines[0]
        user = lines[1].isEmpty ? nil : lines[1]
        host = lines[2]
        lastDeletion = time
        groups = Array(lines[4...])
    }

    var setting: TopicSetting {
        let lines = [topic, user ?? "", host, "\(lastDeletion)"] + groups
        return TopicSetting(name: Self.settingName, value: lines.joined(separator: "\n"))
    }

    /// Why letters may not be written to a topic; `source` is the topic whose records they copy, if any.
    ///
    /// If the author is unknown, any deny rule may be meant for it.
    static func denial(
        by author: DeadLetterAuthor?,
        writing topic: ByteSlice,
        copying source: ByteSlice?,
        in tenant: TenantRecord,
        of tenancy: Tenancy
    ) -> String? {
        guard let author, author.topic == topic.text else {
            let isDenied = tenant.acls.contains {
                !$0.isAllowed && [.write, .all].contains($0.operation) && $0.covers(.topic(topic))
            }
            return isDenied ? "a deny rule covers the topic, and its author is unknown" : nil
        }
        let subject = author.user.map { "its author \($0)" } ?? "its anonymous author"
        guard lastDeletion(of: author.user, in: tenant) <= author.lastDeletion else {
            return "\(subject) has been deleted"
        }
        var identity = Identity(tenant: tenant.id, user: author.user)
        identity.proof = LoginProof(groups: author.groups.map(ExactName.init))
        let permissions = Permissions(of: identity, from: author.host, in: tenancy)
        guard permissions.allows(.write, .topic(topic)) else {
            return "\(subject) may not write the topic"
        }
        guard let source, permissions.denies(.read, .topic(source)),
            permissions.allows(.read, .topic(topic))
        else { return nil }
        return "\(subject) could read records there that a rule denies it"
    }

    private static func lastDeletion(of user: String?, in tenant: TenantRecord) -> Int64 {
        user.flatMap { tenant.access.deletionTime(of: .user($0)) } ?? -1
    }
}
