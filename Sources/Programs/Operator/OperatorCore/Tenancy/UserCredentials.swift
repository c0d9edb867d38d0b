internal import FoundationEssentials
internal import MartletModel
internal import MartletResources

/// Chooses a User's password, and describes the Secret from which its applications read it.
public struct UserCredentials: Sendable {
    private let user: User
    private let spec: UserSpec

    public init(_ user: User) throws(Outcome) {
        self.user = user
        spec = try user.decodedSpec.get()
    }

    public var secretKey: ObjectKey {
        ObjectKey(user.metadata.namespace, spec.secretName ?? user.metadata.name)
    }

    /// The Secret that supplies the password, if the operator does not generate one.
    public var sourceKey: ObjectKey? {
        spec.passwordFrom.map { ObjectKey(user.metadata.namespace, $0.name) }
    }

    /// By name and not by UID, so that a User that is created again finds its retained Secret.
    private var owner: String { user.metadata.name }

    /// Returns nil if a password must be generated.
    ///
    /// The operator can read and write more Secrets than a User's author may, so it writes only a Secret
    /// that it made for this User, and reads only one that is labelled for the purpose.
    public func password(existing: Secret?, source: Secret?) throws(Outcome) -> String? {
        if let existing, existing.metadata.annotations?[Marks.user] != owner {
            throw Outcome(
                .nameConflict,
                "the Secret \(secretKey.name) does not belong to this User: set spec.secretName"
            )
        }
        var password = existing?["password"]
        if let reference = spec.passwordFrom {
            guard source?.metadata.labels?[Marks.password] == "true",
                let text = source?[reference.key]
            else {
                throw Outcome(
                    .secretUnusable,
                    "passwordFrom needs a Secret \(reference.name) with the key \(reference.key) "
                        + "and the label \(Marks.password)=true"
                )
            }
            // `echo` and editors end a file with a line break.
            password = text.last?.isNewline == true ? String(text.dropLast()) : text
        }
        guard let password else { return nil }
        do throws(ManifestError) {
            try UserResource.validate(password: password)
            return password
        } catch {
            throw Outcome(.secretUnusable, error.message)
        }
    }

    /// The Secret is deleted with the User, unless the login is kept.
    public var isSecretOwned: Bool { spec.deletionPolicy != .retain }

    public func secret(
        password: String,
        tenant: String,
        authority: String,
        cluster: ClusterNames
    ) -> ObjectManifest {
        let prefix = tenant == TenantSpec.defaultName ? "" : tenant + "/"
        var secret = ObjectManifest.secret(
            secretKey,
            labels: [Marks.managedBy: Marks.manager],
            [
                "username": prefix + user.localName, "password": password, "ca.crt": authority,
                "bootstrap-servers": "\(cluster.serviceHost):\(ClusterNames.kafkaPort)",
                "etcd-endpoints": "https://\(cluster.serviceHost):\(ClusterNames.etcdPort)",
                "redis-url": "rediss://\(cluster.serviceHost):\(ClusterNames.redisPort)",
            ]
        )
        secret.annotations = [Marks.user: owner]
        return secret
    }
}

extension ObjectManifest {
    public static func secret(
        _ key: ObjectKey,
        labels: [String: String],
        _ data: [String: String]
    ) -> ObjectManifest {
        let encoded = data.mapValues { Data($0.utf8).base64EncodedString() }
        return ObjectManifest(Secret.type, key, labels: labels, ["data": .texts(encoded)])
    }
}
