internal import MartletFormats
internal import MartletModel
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletNodeSettings

/// Keeps the Vault token that a node was given valid for its backups and its next start.
///
/// A token from a login needs no renewal, because the next login replaces it.
struct VaultTokenRenewal {
    /// The part of a response that describes a token's lease.
    private struct Lease: Decodable {
        enum CodingKeys: String, CodingKey {
            case ttl, renewable
            case renewedTTL = "lease_duration"
            case usesLeft = "num_uses"
        }

        /// In seconds; zero if the token does not expire.
        var ttl: Int?
        var renewedTTL: Int?
        var renewable: Bool?

        /// Zero if there is no limit.
        var usesLeft: Int?
    }

    private static let pauseSecondsMax = 3_600
    private static let retrySecondsMax = 30
    private static let advice =
        "use a periodic orphan token in a regular file, or --encryption-vault-auth"

    /// For the problems that end the renewals.
    private static let finalAdvice = advice + ", and restart the node"

    private let settings: VaultSettings
    private let log: Log
    private let board: ConditionBoard
    private var pauseSeconds = retrySecondsMax

    /// The last warning, which is repeated once an hour while it applies.
    private var warned: (message: String, at: ContinuousClock.Instant)?

    /// Renews the token until the task is cancelled; nil if the node has none.
    static func start(
        for source: WrappingKeySource?,
        log: Log,
        board: ConditionBoard
    ) -> Task<Void, Never>? {
        guard case .vault(let settings) = source, case .token(let file) = settings.auth else {
            return nil
        }
        return Task {
            var renewal = Self(settings, log: log, board: board)
            // If the file cannot be inspected now, each renewal reports what reading it says.
            if let file, (try? TextFile.isSpecial(file)) == true {
                return renewal.warn(
                    "cannot renew the Vault token",
                    "\(file) can be read only once",
                    fix: finalAdvice
                )
            }
            while await renewal.renew() {
                guard (try? await Task.sleep(for: .seconds(renewal.pauseSeconds))) != nil else {
                    return
                }
            }
        }
    }

    private init(_ settings: VaultSettings, log: Log, board: ConditionBoard) {
        self.settings = settings
        self.log = log
        self.board = board
    }

    /// Returns whether to continue after `pauseSeconds`.
    private mutating func renew() async -> Bool {
        do throws(CLIError) {
            // A new client reads the file again, which Vault Agent may have replaced.
            let client = try VaultClient(settings)
            let lease = try Self.lease("data", in: await client.call("auth/token/lookup-self", nil))
            guard lease.usesLeft ?? 0 == 0 else {
                warn(
                    "cannot renew the Vault token",
                    "renewals would spend its limited uses",
                    fix: Self.finalAdvice
                )
                return false
            }
            var seconds = lease.ttl ?? 0
            var willExpire = seconds > 0
            if lease.renewable == true {
                let response = try await client.call("auth/token/renew-self", [:])
                seconds = try Self.lease("auth", in: response).renewedTTL ?? seconds
                // Vault warns if the token's maximum lifetime has capped the lease.
                willExpire = response.body["warnings"]?.elements?.isEmpty == false
            }
            if willExpire {
                warn(
                    "the Vault token will expire",
                    "it cannot be extended beyond \(seconds) seconds from now"
                )
            } else {
                board.set(.vaultToken, to: [])
            }
            // The warning must end soon after the token is replaced.
            let limit = willExpire ? Self.retrySecondsMax : Self.pauseSecondsMax
            pauseSeconds = min(seconds > 0 ? max(1, seconds / 3) : .max, limit)
        } catch {
            guard !Task.isCancelled else { return false }
            warn("cannot renew the Vault token", "\(error.failure): \(error.cause)", fix: error.fix)
            pauseSeconds = min(pauseSeconds, Self.retrySecondsMax)
        }
        return true
    }

    private static func lease(
        _ field: String,
        in response: VaultClient.Response
    ) throws(CLIError) -> Lease {
        if let value = response.body[field],
            let lease = try? BoundedDecoder().decode(Lease.self, from: value)
        {
            return lease
        }
        throw CLIError(
            failure: "Vault returned no lease",
            cause: response.summary,
            fix: response.isDenied
                ? "use a valid token that has Vault's default policy" : response.serverAdvice
        )
    }

    private mutating func warn(_ message: String, _ reason: String, fix: String = advice) {
        board.set(
            .vaultToken,
            to: [Condition(.keyService, .warning, "\(message): \(reason)", fix: fix)]
        )
        if let warned, warned.message == message,
            warned.at.duration(to: .now) < .seconds(Self.pauseSecondsMax)
        {
            return
        }
        warned = (message, .now)
        log.tell(LogRecord(.warn, message, [.text("reason", reason), .text("fix", fix)]))
    }
}
