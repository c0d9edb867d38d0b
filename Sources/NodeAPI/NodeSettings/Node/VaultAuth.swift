/// How a node or a command gets its Vault token.
public enum VaultAuth: Sendable, Equatable {
    /// A token in this file, or in `VAULT_TOKEN` if it is nil.
    case token(file: String?)
    case kubernetes(Login)
    case appRole(Login)

    public struct Login: Sendable, Equatable {
        /// The auth method's path below `auth/`.
        public let mount: String

        /// The Kubernetes role's name, or the AppRole's role ID.
        public let role: String

        /// The file with the service account's token, or with the AppRole's secret ID.
        public let secretFile: String
    }

    private enum Method: String, CaseIterable { case token, kubernetes, approle }

    private static let podToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

    init(_ settings: Settings) throws(CLIError) {
        let method: Method
        do throws(CLIError) {
            method = try settings[.vaultAuth]?.word() ?? .token
        } catch {
            let agent = "; for other methods, let Vault Agent write \(Setting.vaultTokenFile.flag)"
            throw CLIError(failure: error.failure, cause: error.cause + agent, fix: error.fix)
        }
        let choice = "\(Setting.vaultAuth.flag) \(method)"
        let foreign: [Setting] =
            method == .token ? [.vaultAuthMount, .vaultRole, .vaultSecretFile] : [.vaultTokenFile]
        if let unused = foreign.compactMap({ settings[$0] }).first {
            throw CLIError(
                failure: "\(unused.label) cannot be combined with \(choice)",
                cause: "it belongs to another login method",
                fix: "remove it, or set \(Setting.vaultAuth.flag)"
            )
        }
        if method == .token {
            self = .token(file: try settings[.vaultTokenFile].map(settings.path))
            return
        }
        let role = settings[.vaultRole]?.text.trimmed ?? ""
        let file = try settings[.vaultSecretFile].map(settings.path)
        guard !role.isEmpty, file != nil || method == .kubernetes else {
            let missing: Setting = role.isEmpty ? .vaultRole : .vaultSecretFile
            throw CLIError(
                failure: "\(choice) needs \(missing.flag)",
                cause: "a login names a role, and proves it with a secret",
                fix: "add \(missing.flag); see docs/operations/encryption.md"
            )
        }
        let path = try settings[.vaultAuthMount]?.vaultPath(example: method.rawValue) ?? ""
        let mount = path.isEmpty ? method.rawValue : String(path.trimmingPrefix("auth/"))
        let login = Login(mount: mount, role: role, secretFile: file ?? Self.podToken)
        self = method == .kubernetes ? .kubernetes(login) : .appRole(login)
    }
}

extension SettingValue {
    /// Whether the text can be put into the path of a Vault URL as it is.
    var isVaultPath: Bool {
        text.split(separator: "/").allSatisfy { part in
            part.first != "."
                && part.allSatisfy {
                    $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0))
                }
        }
    }

    /// A mount or namespace, without a slash at either end.
    func vaultPath(example: String) throws(CLIError) -> String {
        if isVaultPath { return text.split(separator: "/").joined(separator: "/") }
        throw invalid(
            "Vault path",
            expected: "letters, digits, '-', '_', '.' and '/'",
            example: example
        )
    }
}

extension Setting {
    public static let vaultNamespace = Setting(
        "encryption-vault-namespace",
        "path",
        "The Vault namespace of the key and the login. By default VAULT_NAMESPACE."
    )
    public static let vaultAuth = Setting(
        "encryption-vault-auth",
        "method",
        default: "token",
        "How to log in to Vault: token, kubernetes or approle."
    )
    public static let vaultAuthMount = Setting(
        "encryption-vault-auth-mount",
        "path",
        "The path of the Vault auth method. By default the method's name."
    )
    public static let vaultRole = Setting(
        "encryption-vault-role",
        "role",
        "The role's name for a Kubernetes login, or the role ID for an AppRole login."
    )
    public static let vaultSecretFile = Setting(
        "encryption-vault-secret-file",
        "file",
        "A file with the AppRole's secret ID, or with a service account token other than the Pod's."
    )
}
