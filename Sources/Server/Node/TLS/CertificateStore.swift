internal import Dispatch
internal import Glibc
internal import MartletFormats
internal import MartletHost
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletPKI
internal import MartletSystemEnvironment
internal import NIOSSL
internal import Synchronization

/// A node's TLS contexts, kept up to date with the PEM files that they were built from.
///
/// Files are polled and read on a queue of the store's own, so a slow disk never stalls the event loop.
/// Polling, unlike inotify, also sees symlink swaps and network file systems.
final class CertificateStore: Sendable {
    /// A client listener, with its context if it uses TLS.
    typealias Listener = (configuration: ListenerConfiguration, tls: ServerTLS?)

    var listeners: [Listener] { currentListeners.withLock { $0 } }

    /// Nil if nodes connect in plain text.
    let peer: PeerTLS?

    /// Nil if the ports with TLS serve nothing else.
    let plaintext: PlaintextFallback?

    private let configuration: NodeConfiguration
    private let files: Mutex<TLSFiles>
    private let currentListeners: Mutex<[Listener]>

    /// A copy that can be read while `files` is locked for a slow disk.
    private let expiries: Mutex<[(use: String, time: time_t)]>
    private let rejected = Mutex<[CLIError]>([])
    private let log: Log
    private let queue = DispatchQueue(label: "certificates")

    private static let pollInterval = DispatchTimeInterval.seconds(1)

    /// Reads every file, and watches them for as long as the store exists.
    init(_ configuration: NodeConfiguration, isDryRun: Bool = false, log: Log) throws(CLIError) {
        if !isDryRun { try configuration.createSelfSignedFiles(log: log) }
        var files = TLSFiles(configuration, issuer: try NodeIssuer(configuration))
        let listeners: [Listener]
        do {
            listeners = try files.listeners(configuration.listeners)
            peer = try configuration.peerTLS.map { try files.peer($0) }
        } catch {
            throw Self.explained(error)
        }
        for record in files.validityWarnings(at: time(nil)) { log.tell(record) }
        let isEmpty = files.isEmpty
        self.configuration = configuration
        expiries = Mutex(files.expiries(of: listeners, peer: configuration.peerTLS))
        plaintext = files.plaintext
        self.files = Mutex(files)
        currentListeners = Mutex(listeners)
        self.log = log
        if !isEmpty { schedulePoll() }
    }

    /// Replaces the listeners before they open, because a joined node may have inherited other security.
    func use(_ configurations: [ListenerConfiguration]) throws(CLIError) {
        guard configurations != configuration.listeners else { return }
        do {
            try files.withLock { files in
                let listeners = try files.listeners(configurations)
                currentListeners.withLock { $0 = listeners }
                publishExpiries(of: files)
            }
        } catch {
            throw Self.explained(error)
        }
    }

    /// The validity of each file in use; it waits while the files are being read.
    var reports: [CertificateReport] { files.withLock { $0.reports } }

    /// Why changed files are not in use.
    var rejections: [CLIError] { rejected.withLock { $0 } }

    /// Reads every file again, whether or not it seems to have changed.
    func reload() { queue.async { self.poll(isForced: true) } }

    func writeMetrics(into page: inout Exposition) {
        var samples = Exposition.Samples()
        for (use, time) in expiries.withLock({ $0 }) {
            samples.add(Exposition.labels([("use", use)]), UInt64(clamping: time))
        }
        page.write(.certificateExpiry, samples: samples)
    }

    private func publishExpiries(of files: TLSFiles) {
        let current = files.expiries(of: listeners, peer: configuration.peerTLS)
        expiries.withLock { $0 = current }
    }

    private func schedulePoll() {
        queue.asyncAfter(deadline: .now() + Self.pollInterval) { [weak self] in
            self?.poll(isForced: false)
            self?.schedulePoll()
        }
    }

    private func poll(isForced: Bool) {
        files.withLock { files in
            let records = files.poll(isForced: isForced, now: time(nil))
            defer {
                let current = files.rejections
                rejected.withLock { $0 = current }
            }
            do {
                if records.contains(where: { $0.level == .info }) { try update(from: &files) }
            } catch {
                files.updateFailure = Self.explained(error)
                return log.tell(TLSFiles.rejection(Self.explained(error)))
            }
            for record in records { log.tell(record) }
            if isForced, records.isEmpty { log.tell(LogRecord(.info, "TLS files are unchanged")) }
        }
    }

    private func update(from files: inout TLSFiles) throws {
        files.updateFailure = nil
        // Revocations come first, so that a rejected certificate does not hold them back.
        try files.updateFilters()
        for (listener, tls) in listeners {
            guard let paths = listener.tls else { continue }
            try tls?.update(files.configuration(for: paths, of: listener.service))
        }
        if let paths = configuration.peerTLS {
            let (own, dialling) = try files.configurations(for: paths)
            try peer?.update(own, dialling: dialling)
        }
        publishExpiries(of: files)
    }

    private static func explained(_ error: any Error) -> CLIError {
        error as? CLIError
            ?? CLIError(
                failure: "cannot set up TLS",
                cause: NetworkErrorText.sentence(of: error),
                fix: "see docs/operations/certificates.md"
            )
    }
}

/// The PEM files of a node.
///
/// A file that several listeners share is read, and reported, once.
private struct TLSFiles: Sendable {
    private var identities: [WatchedPEM<TLSIdentity>] = []
    private var bundles: [WatchedPEM<TrustBundle>] = []
    private var revocations: [WatchedPEM<Revocations>] = []

    /// The filters that have a CRL, with the indexes of their files in `revocations` and `bundles`.
    private var filters: [(filter: CertificateFilter, list: Int, bundle: Int)] = []
    private let clientRules: CertificateRules
    private let issuer: NodeIssuer?
    private let restrictions: TLSRestrictions
    private let usesEtcdFlags: Bool
    let plaintext: PlaintextFallback?

    /// Why the TLS library did not accept files that could be read.
    var updateFailure: CLIError?

    init(_ configuration: NodeConfiguration, issuer: NodeIssuer?) {
        self.issuer = issuer
        restrictions = configuration.tlsRestrictions
        clientRules = configuration.clientCertificateRules
        usesEtcdFlags = configuration.etcdBootstrap != nil
        plaintext = PlaintextFallback(configuration)
    }

    var isEmpty: Bool { identities.isEmpty }

    var reports: [CertificateReport] { identities.map(\.report) + bundles.map(\.report) }

    var rejections: [CLIError] {
        let lists = [
            identities.map(\.rejection), bundles.map(\.rejection), revocations.map(\.rejection),
            [updateFailure],
        ]
        return lists.joined().compactMap(\.self)
    }

    mutating func listeners(
        _ configurations: [ListenerConfiguration]
    ) throws -> [CertificateStore.Listener] {
        try configurations.map { listener in
            guard let paths = listener.tls else { return (listener, nil) }
            let own = try configuration(for: paths, of: listener.service)
            let filter = try makeFilter(clientRules, paths.verifyingAuthority, "--client-crl-file")
            return (listener, try ServerTLS(own, filter: filter))
        }
    }

    mutating func configuration(
        for paths: ServerTLSFiles,
        of service: ListenerConfiguration.Service
    ) throws -> TLSConfiguration {
        let own = try identity(paths.certificate, paths.key, ("--cert-file", "--key-file"))
        let option = usesEtcdFlags ? "--trusted-ca-file" : "--client-ca-file"
        let authorities = try paths.verifyingAuthority.map { try bundle($0, option) }
        return try ServerTLS.configuration(
            chain: own.chain,
            key: own.key,
            clientAuthorities: authorities,
            requiresCertificate: paths.clientAuthority != nil,
            restrictions: restrictions,
            service: service
        )
    }

    mutating func peer(_ paths: PeerTLSFiles) throws -> PeerTLS {
        let (own, dialling) = try configurations(for: paths)
        return try PeerTLS(
            own,
            dialling: dialling,
            verifiesMemberID: paths.verifiesMemberID,
            verifiesHost: paths.verifiesHost,
            filter: makeFilter(paths.rules, paths.authority, "--peer-crl-file"),
            plaintext: plaintext
        )
    }

    mutating func configurations(
        for paths: PeerTLSFiles
    ) throws -> (own: TLSConfiguration, dialling: TLSConfiguration?) {
        let own = try identity(
            paths.certificate,
            paths.key,
            ("--peer-cert-file", "--peer-key-file")
        )
        var dialling: TLSIdentity?
        if let certificate = paths.diallingCertificate, let key = paths.diallingKey {
            dialling = try identity(
                certificate,
                key,
                ("--peer-client-cert-file", "--peer-client-key-file")
            )
        }
        let option = usesEtcdFlags ? "--peer-trusted-ca-file" : "--peer-ca-file"
        let authorities = try paths.authority.map { try bundle($0, option) }
        func presenting(_ identity: TLSIdentity) throws -> TLSConfiguration {
            try PeerTLS.configuration(
                chain: identity.chain,
                key: identity.key,
                authorities: authorities
            )
        }
        return try (presenting(own), dialling.map(presenting))
    }

    func updateFilters() throws {
        for (filter, list, bundle) in filters {
            let authorities = try bundles[bundle].contents.certificates.map { try $0.toDERBytes() }
            let policy = RevocationPolicy(
                revocations[list].contents.lists,
                authorities: authorities
            )
            filter.update { policy.problem(with: (try? $0.toDERBytes()) ?? []) }
        }
    }

    /// Returns nil if there is nothing to filter; the CA file must have been read.
    private mutating func makeFilter(
        _ rules: CertificateRules,
        _ authority: String?,
        _ option: String
    ) throws -> CertificateFilter? {
        guard !rules.isEmpty, let authority else { return nil }
        let filter = CertificateFilter(commonNames: rules.commonNames, hostnames: rules.hostnames)
        guard let path = rules.revocationList else { return filter }
        guard let bundle = bundles.firstIndex(where: { $0.paths == [authority] }) else {
            preconditionFailure("the CA file has not been read")
        }
        let list = revocations.firstIndex { $0.paths == [path] } ?? revocations.count
        if list == revocations.count {
            let watched = try WatchedPEM([path]) { () throws(CLIError) -> Revocations in
                Revocations(lists: try PEMFile.revocationLists(at: path, option: option))
            }
            revocations.append(watched)
        }
        filters.append((filter, list, bundle))
        try updateFilters()
        return filter
    }

    /// Returns a record for each file that was reloaded (`info`) or rejected (`error`).
    mutating func poll(isForced: Bool, now: time_t) -> [LogRecord] {
        Self.poll(&identities, isForced, now) + Self.poll(&bundles, isForced, now)
            + Self.poll(&revocations, isForced, now)
    }

    /// An expired certificate does not stop a node from starting: its other listeners may still be useful.
    func validityWarnings(at now: time_t) -> [LogRecord] {
        let problems =
            identities.map { ($0.paths, $0.contents.validityProblem(at: now)) }
            + bundles.map { ($0.paths, $0.contents.validityProblem(at: now)) }
        return problems.compactMap { paths, problem in
            problem.map { LogRecord(.warn, $0, [.text("file", paths.first ?? "")]) }
        }
    }

    /// The earliest expiry among the files of each use.
    func expiries(
        of listeners: [CertificateStore.Listener],
        peer: PeerTLSFiles?
    ) -> [(use: String, time: time_t)] {
        let servers = listeners.compactMap { $0.configuration.tls }
        let loaded =
            identities.map { (path: $0.paths.first, isCA: false, expiry: $0.contents.expiry) }
            + bundles.map { (path: $0.paths.first, isCA: true, expiry: $0.contents.expiry) }
        let uses: [(name: String, isCA: Bool, paths: [String?])] = [
            ("server", false, servers.map { $0.certificate }),
            ("client_ca", true, servers.map { $0.verifyingAuthority }),
            ("peer", false, [peer?.certificate, peer?.diallingCertificate]),
            ("peer_ca", true, [peer?.authority]),
        ]
        return uses.compactMap { use in
            let files = loaded.filter { $0.isCA == use.isCA && use.paths.contains($0.path) }
            return files.map { $0.expiry }.min().map { (use.name, $0) }
        }
    }

    static func rejection(_ error: CLIError) -> LogRecord {
        LogRecord(
            .error,
            "TLS reload failed; the previous files stay in use",
            [.text("reason", "\(error.failure): \(error.cause)"), .text("fix", error.fix)]
        )
    }

    private static func poll<Contents>(
        _ watched: inout [WatchedPEM<Contents>],
        _ isForced: Bool,
        _ now: time_t
    ) -> [LogRecord] {
        var records: [LogRecord] = []
        for index in watched.indices {
            switch watched[index].poll(isForced: isForced, now: now) {
            case .reloaded(let contents):
                var fields: [LogRecord.Field] = [.text("file", watched[index].paths.first ?? "")]
                if !contents.deciding.isEmpty {
                    fields.append(.text("expires", Contents.timestamp(contents.expiry)))
                }
                records.append(LogRecord(.info, "reloaded TLS file", fields))
            case .rejected(let error): records.append(rejection(error))
            case nil: continue
            }
        }
        return records
    }

    private mutating func identity(
        _ certificate: String,
        _ key: String,
        _ options: (String, String)
    ) throws(CLIError) -> TLSIdentity {
        let paths = [certificate, key]
        if let known = identities.first(where: { $0.paths == paths }) { return known.contents }
        let watched = try WatchedPEM(paths) { [issuer] () throws(CLIError) -> TLSIdentity in
            if let issuer, let role = issuer.settings.role(certificate: certificate, key: key) {
                return try issuer.issue(by: role)
            }
            let read = try PEMFile.identity(certificate: certificate, key: key, options: options)
            return TLSIdentity(chain: read.chain, key: read.key)
        }
        identities.append(watched)
        return watched.contents
    }

    private mutating func bundle(
        _ path: String,
        _ option: String
    ) throws(CLIError) -> [NIOSSLCertificate] {
        if let known = bundles.first(where: { $0.paths == [path] }) {
            return known.contents.certificates
        }
        let watched = try WatchedPEM([path]) { () throws(CLIError) -> TrustBundle in
            TrustBundle(certificates: try PEMFile.certificates(at: path, option: option))
        }
        bundles.append(watched)
        return watched.contents.certificates
    }
}
