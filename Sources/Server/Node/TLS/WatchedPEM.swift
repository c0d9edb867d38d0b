internal import FoundationEssentials
internal import Glibc
internal import MartletFormats
internal import MartletHost
internal import MartletNodeSettings
internal import MartletPKI
internal import NIOSSL

/// A certificate with its key, a CA file or a CRL: the contents in use, replaced when the files change.
struct WatchedPEM<Contents: PEMContents>: Sendable {
    enum Outcome: Sendable {
        case reloaded(Contents)

        /// The previous contents stay in use.
        case rejected(CLIError)
    }

    let paths: [String]
    private(set) var contents: Contents

    /// Why the files that were read last are not in use.
    private(set) var rejection: CLIError?
    private let load: @Sendable () throws(CLIError) -> Contents

    /// The state of the files at the last poll, and when they were last read.
    ///
    /// It changes when a file is written, renamed over or made readable, or a link on its path is swapped.
    private var polled: [FileStatus?]
    private var read: [FileStatus?]

    /// When to read rejected files again although they have not changed.
    private var retryTime: time_t?

    init(
        _ paths: [String],
        load: @escaping @Sendable () throws(CLIError) -> Contents
    ) throws(CLIError) {
        self.paths = paths
        self.load = load
        read = try paths.map(TextFile.status)
        polled = read
        contents = try load()
    }

    /// The validity of the certificate that lasts longest.
    var report: CertificateReport {
        let last = contents.deciding.max { $0.notValidAfter < $1.notValidAfter }
        return CertificateReport(
            file: (contents.freshPeriod == nil ? "" : "its certificate from ")
                + (paths.first ?? ""),
            notBeforeMs: Int64(last?.notValidBefore ?? 0) * 1_000,
            notAfterMs: Int64(contents.expiry) * 1_000
        )
    }

    /// Reads the files if `isForced`, or if they have changed and then stayed the same for one poll.
    ///
    /// The delay skips files that are half written, and a certificate whose key is about to follow.
    /// Returns nil if there is nothing new to report.
    mutating func poll(isForced: Bool, now: time_t) -> Outcome? {
        let stamps: [FileStatus?]
        do throws(CLIError) {
            stamps = try paths.map(TextFile.status)
        } catch {
            // Whether the files have changed is unknown, so they are read once they can be inspected.
            read = []
            return reject(error)
        }
        let isSettled = stamps == polled
        polled = stamps
        let hasChanged = stamps != read
        let isRetried = retryTime.map { $0 <= now } ?? false
        let isDue = hasChanged || isRetried || contents.freshPeriod?.contains(now) == false
        // A pipe was consumed at the start, and opening it again could block.
        guard isForced || isSettled && isDue, !stamps.contains(where: { $0?.kind == .other })
        else { return nil }
        read = stamps
        let outcome = reload(now: now)
        guard case .rejected(let error) = outcome else {
            rejection = nil
            return outcome
        }
        if isForced || hasChanged { rejection = nil }
        return reject(error)
    }

    /// Returns nil if the same problem was the last to be reported.
    private mutating func reject(_ error: CLIError) -> Outcome? {
        defer { rejection = error }
        return rejection == error ? nil : .rejected(error)
    }

    private mutating func reload(now: time_t) -> Outcome? {
        retryTime = nil
        let fresh: Contents
        do {
            fresh = try load()
        } catch {
            // A failed read says nothing about the contents, which may not change again.
            retryTime = now
            return .rejected(error)
        }
        guard fresh != contents else { return nil }
        if let problem = fresh.validityProblem(at: now) {
            retryTime = fresh.deciding.map(\.notValidBefore).filter { $0 > now }.min()
            return .rejected(
                CLIError(
                    failure: "cannot use \(paths.first ?? "")",
                    cause: problem,
                    fix: "install a certificate that is valid now, or correct the clock"
                )
            )
        }
        contents = fresh
        return .reloaded(fresh)
    }
}

/// What was read from PEM files.
protocol PEMContents: Sendable, Equatable {
    /// The contents are usable while at least one of these is valid, and always if there are none.
    var deciding: [NIOSSLCertificate] { get }

    /// Set if the node has issued the contents.
    ///
    /// They are loaded again outside this period, and thus also if the clock is set back.
    var freshPeriod: Range<time_t>? { get }
}

extension PEMContents {
    var freshPeriod: Range<time_t>? { nil }

    var expiry: time_t { deciding.map(\.notValidAfter).max() ?? 0 }

    /// Nil if the contents are valid at that time.
    func validityProblem(at now: time_t) -> String? {
        guard !deciding.isEmpty else { return nil }
        guard let start = deciding.filter({ $0.notValidAfter >= now }).map(\.notValidBefore).min()
        else { return "the certificate expired at \(Self.timestamp(expiry))" }
        return start <= now ? nil : "the certificate is not valid before \(Self.timestamp(start))"
    }

    static func timestamp(_ time: time_t) -> String {
        Date(timeIntervalSince1970: Double(time)).formatted(.iso8601)
    }
}

/// A private key and its certificate chain, leaf first.
struct TLSIdentity: PEMContents {
    let chain: [NIOSSLCertificate]
    let key: NIOSSLPrivateKey
    var freshPeriod: Range<time_t>?

    var deciding: [NIOSSLCertificate] { Array(chain.prefix(1)) }
}

/// The certificates of a CA file.
struct TrustBundle: PEMContents {
    let certificates: [NIOSSLCertificate]

    var deciding: [NIOSSLCertificate] { certificates }
}

/// The lists of a CRL file, which stay in force after their next update is due.
struct Revocations: PEMContents {
    let lists: [RevocationList]

    var deciding: [NIOSSLCertificate] { [] }
}
