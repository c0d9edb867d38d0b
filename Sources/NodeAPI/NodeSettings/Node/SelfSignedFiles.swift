/// A certificate that the node creates for `--auto-tls` or `--peer-auto-tls`, at etcd's paths.
public struct SelfSignedFiles: Sendable, Hashable {
    public let folder: String
    public let days: Int

    public var certificate: String { folder + "/cert.pem" }
    public var key: String { folder + "/key.pem" }

    /// Nil unless it is asked for; as in etcd, a certificate that is given takes precedence.
    init?(_ settings: Settings, forPeers: Bool) throws(CLIError) {
        let flag = forPeers ? EtcdSettings.peerAutoTLS : EtcdSettings.autoTLS
        let given: [Setting] = forPeers ? [.peerCertificate, .peerKey] : [.certificate, .key]
        guard try settings.nonEmpty(flag)?.boolean() == true,
            given.allSatisfy({ settings[$0] == nil }),
            let directory = settings[.dataDirectory] ?? settings.defaultValue(.dataDirectory)
        else { return nil }
        folder = try settings.path(directory) + (forPeers ? "/fixtures/peer" : "/fixtures/client")
        let validity = settings.nonEmpty(EtcdSettings.selfSignedYears)
        if let validity, Interval.nanoseconds(in: validity.text) != nil {
            days = try validity.count(of: .days, in: 1...365_000, example: "90d")
        } else {
            // As in etcd, a bare number counts years.
            days = 365 * (try validity?.integer(in: 1...1_000, example: 10) ?? 1)
        }
    }
}
