internal import FoundationEssentials
internal import MartletHost
internal import MartletModel
internal import NIOHTTP1

/// A service of Azure or Google that issues OAuth 2.0 access tokens.
struct TokenService: CredentialIssuer {
    private enum Proof {
        case azureInstance, googleInstance
        case federatedToken(path: String, client: String)
        case serviceAccount(ServiceAccountKey)
    }

    private static let azureResource = "https://storage.azure.com/"
    private static let tokenVariable = "AZURE_FEDERATED_TOKEN_FILE"
    private static let maxResponseBytes = 64 << 10

    let url: String
    private let proof: Proof

    /// Microsoft Entra ID, with the variables that AKS's workload identity sets.
    static func azureWorkload(_ environment: CloudVariables) throws(CLIError) -> Self {
        guard let path = environment[tokenVariable], let tenant = environment["AZURE_TENANT_ID"],
            let client = environment["AZURE_CLIENT_ID"]
        else {
            throw CLIError(
                failure: "--object-store-auth workload has no Azure identity",
                cause: "\(tokenVariable), AZURE_TENANT_ID or AZURE_CLIENT_ID is not set",
                fix: "label the Pod azure.workload.identity/use=true, and annotate its "
                    + "service account with azure.workload.identity/client-id"
            )
        }
        let variable = "AZURE_AUTHORITY_HOST"
        let host = environment[variable] ?? "login.microsoftonline.com"
        let origin = try origin(host, scheme: "https", label: variable)
        let url = "\(origin)/\(ObjectKey.escape(tenant))/oauth2/v2.0/token"
        return Self(
            url: try secureURL(url, label: variable),
            proof: .federatedToken(path: path, client: client)
        )
    }

    /// The metadata service of an Azure virtual machine; `AZURE_CLIENT_ID` selects one of its identities.
    static func azureInstance(_ environment: CloudVariables) throws(CLIError) -> Self {
        let variable = "AZURE_POD_IDENTITY_AUTHORITY_HOST"
        let origin = try origin(
            environment[variable] ?? "169.254.169.254",
            scheme: "http",
            label: variable
        )
        var query = ["api-version": "2018-02-01", "resource": azureResource]
        query["client_id"] = environment["AZURE_CLIENT_ID"]
        let url = "\(origin)/metadata/identity/oauth2/token?\(RequestSigner.encode(query: query))"
        return Self(url: url, proof: .azureInstance)
    }

    /// The metadata server of Compute Engine, which GKE replaces with the workload's.
    static func googleInstance(_ environment: CloudVariables) throws(CLIError) -> Self {
        let variable = "GCE_METADATA_HOST"
        let origin = try origin(
            environment[variable] ?? "169.254.169.254",
            scheme: "http",
            label: variable
        )
        let url = "\(origin)/computeMetadata/v1/instance/service-accounts/default/token"
        return Self(url: url, proof: .googleInstance)
    }

    static func serviceAccount(_ key: ServiceAccountKey) -> Self {
        Self(url: key.tokenURL, proof: .serviceAccount(key))
    }

    /// Returns `text` if nobody on the network can read what is sent there.
    static func secureURL(_ text: String, label: String) throws(CLIError) -> String {
        if let url = URL(string: text), let host = url.host(), url.user() == nil,
            (1...65_535).contains(url.port ?? 443),
            url.scheme == "https"
                || url.scheme == "http" && Address(host: host, port: 80).isLoopback
        {
            return text
        }
        throw CLIError(
            failure: "invalid URL in \(label)",
            cause: "tokens are sent only with TLS, or on loopback",
            fix: "use an https:// URL"
        )
    }

    /// Completes a host without a scheme.
    private static func origin(
        _ text: String,
        scheme: String,
        label: String
    ) throws(CLIError) -> String {
        let url = text.firstRange(of: "://") == nil ? "\(scheme)://\(text)" : text
        return try ObjectStoreSettings.Endpoint(url, label: label).origin
    }

    func issue(
        over transport: HTTPTransport,
        timeout: Duration
    ) async throws(ObjectStoreError) -> (credentials: Credentials, expiry: Date) {
        do throws(ObjectStoreError) {
            let (headers, form) = try request()
            let response = try await transport.send(
                form.isEmpty ? .GET : .POST,
                to: url,
                headers: headers,
                body: ByteSlice(RequestSigner.encode(query: form)),
                maxBodyBytes: Self.maxResponseBytes,
                timeout: timeout
            )
            let assertion = form["assertion"] ?? form["client_assertion"]
            return try token(in: response, secrets: assertion.map { [$0] } ?? [])
        } catch {
            let server = ServiceError.printable(String(url.prefix { $0 != "?" }), secrets: [])
            let message = "cannot get an access token from \(server): \(error.message)"
            throw ObjectStoreError(
                error.kind,
                message,
                fix: error.kind == .misconfigured ? error.fix : fix
            )
        }
    }

    private var fix: String {
        switch proof {
        case .azureInstance:
            "give the machine a managed identity, and set AZURE_CLIENT_ID if it is user-assigned"
        case .googleInstance:
            "give the machine a service account, or enable workload identity for the node pool"
        case .federatedToken:
            "check \(Self.tokenVariable), AZURE_CLIENT_ID and the identity's federated credential"
        case .serviceAccount: "check the service account's key and this machine's clock"
        }
    }

    private func request() throws(ObjectStoreError) -> (
        headers: [String: String], form: [String: String]
    ) {
        let form: [String: String]
        do throws(CLIError) {
            switch proof {
            case .azureInstance: return (["metadata": "true"], [:])
            case .googleInstance: return (["metadata-flavor": "Google"], [:])
            case .federatedToken(let path, let client):
                form = [
                    "grant_type": "client_credentials", "client_id": client,
                    "scope": Self.azureResource + ".default",
                    "client_assertion_type":
                        "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
                    "client_assertion": try TextFile.token(at: path, variable: Self.tokenVariable),
                ]
            case .serviceAccount(let key):
                form = [
                    "grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer",
                    "assertion": try key.assertion(),
                ]
            }
        } catch {
            throw ObjectStoreError(denied: error)
        }
        return (["content-type": "application/x-www-form-urlencoded"], form)
    }

    private func token(
        in response: OutboundResponse,
        secrets: [String]
    ) throws(ObjectStoreError) -> (credentials: Credentials, expiry: Date) {
        let fields = try? BoundedDecoder().parse(response.body.array)
        guard response.isSuccess else {
            var isTransient = response.asksForRetry
            // Azure's metadata service answers so while it is updated.
            if case .azureInstance = proof, [404, 410].contains(response.status) {
                isTransient = true
            }
            let details = ["error", "error_description"].compactMap { fields?[$0]?.string }
            let text = (["HTTP \(response.status)"] + details).joined(separator: " ")
            throw ObjectStoreError(
                isTransient ? .unavailable : .accessDenied,
                ServiceError.printable(text, secrets: secrets)
            )
        }
        // Azure's metadata service sends numbers as strings.
        func seconds(_ name: String) -> TimeInterval? {
            fields?[name]?.scalarText.flatMap { UInt32($0) }.map { TimeInterval($0) }
        }
        let end = seconds("expires_on").map(Date.init(timeIntervalSince1970:))
        guard let token = fields?["access_token"]?.string, !token.isEmpty,
            token.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f }),
            let expiry = end ?? seconds("expires_in").map({ Date.now + $0 })
        else {
            throw ObjectStoreError(
                fields == nil ? .unavailable : .rejected,
                "the response contains no token"
            )
        }
        return (.bearer(token), expiry)
    }
}
