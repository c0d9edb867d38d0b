internal import MartletController
internal import MartletModel

/// The names in a client's verified certificate; each is read when it is first needed.
final class CertificateNames {
    private let read: (commonName: () -> String?, subject: () -> String?)
    private(set) lazy var commonName = read.commonName()
    private(set) lazy var subject = read.subject()

    /// The result of the rules that were last applied to the subject.
    fileprivate var mapped: (rules: ExactName, user: String?)?

    init(commonName: @escaping () -> String?, subject: @escaping () -> String?) {
        read = (commonName, subject)
    }
}

/// Finds the user of a certificate under one value of `ssl.principal.mapping.rules`.
struct CertificateMapper {
    let rules: ExactName?
    private let mapping: PrincipalMapping?

    init(rules: ExactName? = nil) {
        self.rules = rules
        mapping = rules.map { PrincipalMapping($0.text) }
    }

    /// The common name always selects the tenant, which can therefore revoke the certificate on every port.
    func identity(of names: CertificateNames, in image: MetadataImage) -> Identity? {
        guard let rules, let mapping else {
            return names.commonName.flatMap {
                UserRecord.isSound($0) ? image.identity(ofLogin: $0) : nil
            }
        }
        if names.mapped?.rules != rules {
            names.mapped = (rules, names.subject.flatMap(mapping.user))
        }
        guard let user = names.mapped?.user, UserRecord.isSound(user),
            let owner = image.identity(ofLogin: names.commonName ?? ""),
            let tenant = image.tenancy[owner.tenant]
        else { return nil }
        let local = ExactName(user).removing(prefix: tenant.qualify("")) ?? user
        let identity = image.identity(ofLogin: tenant.qualify(local))
        return identity?.tenant == tenant.id ? identity : nil
    }
}
