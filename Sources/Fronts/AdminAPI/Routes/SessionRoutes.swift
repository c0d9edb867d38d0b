internal import FoundationEssentials
internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// The console's login, whose cookie is a signed token that every node accepts.
struct SessionRoutes: Sendable {
    private struct Login: Codable {
        let user: String?
        let password: String?
        let token: String?

        func credential() throws(APIError) -> Credential {
            switch (user, password, token) {
            case (let user?, let password?, nil): return .password(user: user, ByteSlice(password))
            case (nil, nil, let token?) where token.utf8.count <= Limits.cookieBytesMax:
                return .token(token)
            case (nil, nil, _?):
                throw APIError(
                    .invalidRequest,
                    "the token does not fit in a cookie: send it as a Bearer token"
                )
            default: throw APIError(.invalidRequest, "give user and password, or token")
            }
        }
    }

    private struct Session: Codable {
        var state: String
        var message: String?
        var loginMethods: [String] = []
        var user: String?
        var tenant: String?
        var clusterAdmin: Bool?
        var tenantAdmin: Bool?
        var node: String?
        var version: String?
    }

    let authenticator: Authenticator
    let options: AdminService.Options

    func add(to table: inout RouteTable) {
        table.addOpen(.get, "session", returns: Session.self) { try .json(await describe($0)) }
        table.addOpen(.post, "session", takes: Login.self, returns: Session.self) {
            try await logIn($0)
        }
        table.addOpen(.delete, "session") { try await logOut($0) }
        LoginRoutes(authenticator: authenticator).add(to: &table)
    }

    /// Keeps the cookie if its revocation fails, so that the user can try again.
    private func logOut(_ request: APIRequest) async throws -> Response {
        if let credential = Credential(cookieOf: request) {
            let anonymous = try await authenticator.anonymousCaller(on: request.connection)
            do {
                try await authenticator.identify(anonymous, by: credential, on: request.connection)
                    .client.perform(LogOut())
            } catch let error as APIError where error.code == .unauthenticated {
                // The session has already ended.
            }
        }
        return Self.setCookie("", in: .done, to: request)
    }

    private func describe(_ request: APIRequest) async throws -> Session {
        let connection = request.connection
        let anonymous = try await authenticator.anonymousCaller(on: connection)
        guard anonymous.metadata.tenancy.requiresAuthentication else {
            return authenticator.refusal(on: connection).map {
                Session(state: "disabled", message: $0)
            }
                ?? session(of: anonymous, on: connection)
        }
        var required = Session(state: "login_required", loginMethods: loginMethods(on: connection))
        do throws(APIError) {
            guard let credential = try await Credential.of(request) else { return required }
            let caller = try await authenticator.identify(anonymous, by: credential, on: connection)
            return session(of: caller, on: connection)
        } catch {
            guard error.code == .unauthenticated || error.code == .forbidden else { throw error }
            required.message = error.message
            return required
        }
    }

    private func logIn(_ request: APIRequest) async throws -> Response {
        let connection = request.connection
        let credential = try await request.body(Login.self, bytesMax: Limits.loginBytesMax)
            .credential()
        let anonymous = try await authenticator.anonymousCaller(on: connection)
        guard anonymous.metadata.tenancy.requiresAuthentication else {
            throw APIError(
                .conflict,
                "there are no logins until 'martlet cluster secure' has been run"
            )
        }
        let caller = try await authenticator.identify(anonymous, by: credential, on: connection)
        try caller.requireAuditRoom()
        caller.audit("Login", "console", .succeeded)
        let cookie: String
        switch credential {
        case .password(let user, _):
            cookie = ClusterToken(.webSession, name: user, issuedAt: Date().milliseconds)
                .text(of: caller.metadata.users)
        case .token(let text), .session(let text), .certificate(let text): cookie = text
        }
        return Self.setCookie(
            cookie,
            in: try .json(session(of: caller, on: connection)),
            to: request
        )
    }

    private func session(of caller: Caller, on connection: HTTPConnection) -> Session {
        let isAnonymous = caller.identity.isAnonymous
        return Session(
            state: isAnonymous ? "anonymous" : "authenticated",
            loginMethods: isAnonymous ? [] : loginMethods(on: connection),
            user: caller.identity.user,
            tenant: caller.tenantName,
            clusterAdmin: caller.permissions.isClusterAdmin,
            tenantAdmin: caller.permissions.isTenantAdmin,
            node: options.nodeName,
            version: options.version
        )
    }

    private func loginMethods(on connection: HTTPConnection) -> [String] {
        guard connection.isPrivate else { return [] }
        return authenticator.tokens == nil ? ["password"] : ["password", "token"]
    }

    /// An empty value removes the cookie; a verified token has only characters that a cookie allows.
    ///
    /// Without `Path`, a client limits it to the directory of the URL that it used (RFC 6265, 5.1.4): that is
    /// `/api/v1`, after whatever prefix a proxy has removed.
    private static func setCookie(
        _ value: String,
        in response: Response,
        to request: APIRequest
    ) -> Response {
        // A proxy on this machine may have terminated TLS.
        let isSecure =
            request.connection.isEncrypted || request.headers[.origin]?.hasPrefix("https:") == true
        var response = response
        let seconds = value.isEmpty ? 0 : ClusterToken.sessionMilliseconds / 1_000
        response.headers[.setCookie] =
            "\(Credential.cookieName)=\(value); Max-Age=\(seconds); HttpOnly; "
            + "SameSite=Strict" + (isSecure ? "; Secure" : "")
        return response
    }
}
