internal import MartletHost

/// An access key, which prints as a placeholder so that it cannot reach a log.
struct AWSCredentials: Sendable, Equatable, CustomStringConvertible, CustomReflectable {
    let accessKey: String
    let secretKey: String
    let sessionToken: String?

    /// Returns nil if a value is empty, or could not be sent in a header.
    ///
    /// The HTTP client would quote an invalid header in its error.
    init?(accessKey: String?, secretKey: String?, sessionToken: String?) {
        guard let accessKey, let secretKey, !secretKey.isEmpty,
            [accessKey, sessionToken ?? "-"].allSatisfy({ text in
                !text.isEmpty && text.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7f }
            })
        else { return nil }
        self.accessKey = accessKey
        self.secretKey = secretKey
        self.sessionToken = sessionToken
    }

    var secrets: [String] { [secretKey, sessionToken].compactMap(\.self) }
    var description: String { "(credentials)" }
    var customMirror: Mirror { Mirror(self, children: []) }
}

/// A profile in an AWS shared credentials file.
struct AWSProfile: CredentialFormat {
    let profile: String

    /// Keys before the first section belong to the profile `default`.
    func credentials(in text: String, of path: String) throws(CLIError) -> Credentials {
        var section = "default"
        var values: [String: String] = [:]
        for line in text.split(whereSeparator: \.isNewline).map(\.trimmed) {
            if line.first == "[" {
                let name = line.dropFirst().prefix { $0 != "]" }.trimmed
                section = name.trimmingPrefix("profile ").trimmed
            } else if section == profile, let equals = line.firstIndex(of: "=") {
                var value = line[equals...].dropFirst().trimmed
                if value.count > 1, value.first == value.last, ["\"", "'"].contains(value.first) {
                    value = String(value.dropFirst().dropLast())
                }
                values[line[..<equals].trimmed.lowercased()] = value.isEmpty ? nil : value
            }
        }
        let credentials = AWSCredentials(
            accessKey: values["aws_access_key_id"],
            secretKey: values["aws_secret_access_key"],
            sessionToken: values["aws_session_token"]
        )
        if let credentials { return .aws(credentials) }
        let unsupported = ["credential_process", "role_arn", "sso_session", "sso_start_url"]
        if let key = unsupported.first(where: { values[$0] != nil }) {
            throw CLIError(
                failure: "\(path) has no keys for the profile '\(profile)'",
                cause: "\(key) is not supported",
                fix: "write keys to the file, or use a web identity or --object-store-auth"
            )
        }
        throw CLIError(
            failure: "\(path) has no valid credentials for the profile '\(profile)'",
            cause: "expected the lines 'aws_access_key_id = …' and 'aws_secret_access_key = …' "
                + "below [\(profile)]",
            fix: "add them, or select another profile with AWS_PROFILE"
        )
    }
}
