import ArgumentParser
import AsyncHTTPClient
import FoundationEssentials
import MartletClientCore
import MartletNodeSettings
import NIOCore
import NIOHTTP1

/// Calls the admin API of one node, and converts its errors to messages and exit codes.
struct AdminClient {
    private struct Session: Decodable {
        let state: String
        let loginMethods: [String]
    }

    private struct Failure: Decodable {
        let code: String
        let message: String
    }

    private static let responseBytesMax = 64 << 20

    /// One request can make thousands of changes, each of which the node gives a timeout of its own.
    private static let changeSecondsMin: Int64 = 600

    private let connection: Connection
    private let http: HTTPClient
    private let endpoint: Endpoint
    private var authorization: String?

    /// Finds a node by a request without credentials, which are sent only if they are needed and safe.
    static func connect(_ connection: Connection, with http: HTTPClient) async throws -> AdminClient
    {
        var failures: [ConnectionFailure] = []
        for endpoint in connection.addresses {
            var client = AdminClient(connection: connection, http: http, endpoint: endpoint)
            let response: (status: UInt, body: Data)
            do {
                response = try await client.send(
                    client.request("session"),
                    seconds: connection.access.timeoutSeconds
                )
            } catch {
                failures.append(ConnectionFailure(endpoint, reason(for: error)))
                continue
            }
            if response.status == 503, endpoint != connection.addresses.last { continue }
            try client.authorize(for: client.decode(response))
            return client
        }
        throw await ConnectionDiagnosis(connection: connection).explain(failures)
    }

    func post<Response: Decodable>(_ path: String, _ body: some Encodable) async throws -> Response
    {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        var request = request(path)
        request.method = .POST
        request.headers.add(name: "Content-Type", value: "application/json")
        request.body = .bytes([UInt8](try encoder.encode(body)))
        let response: (status: UInt, body: Data)
        do {
            response = try await send(
                request,
                seconds: max(connection.access.timeoutSeconds, Self.changeSecondsMin)
            )
        } catch {
            throw connection.connectionLost
        }
        return try decode(response)
    }

    func get<Response: Decodable>(_ path: String) async throws -> Response {
        let seconds = max(connection.access.timeoutSeconds, Self.changeSecondsMin)
        guard let response = try? await send(request(path), seconds: seconds) else {
            throw connection.connectionLost
        }
        return try decode(response)
    }

    private mutating func authorize(for session: Session) throws(CommandFailure) {
        let access = connection.access
        guard ["login_required", "authenticated"].contains(session.state) else { return }
        guard !session.loginMethods.isEmpty else {
            throw CommandFailure(
                .denied,
                failure: "\(endpoint) takes no credentials without TLS",
                cause: "anyone on the network could read them",
                fix: "give the node a --listener with protocol=http,tls=on, and add --cacert FILE"
            )
        }
        let basic = access.user.map {
            "Basic " + Data("\($0.name):\($0.password)".utf8).base64EncodedString()
        }
        authorization = basic ?? access.token.map { "Bearer " + $0.text }
        guard authorization == nil, session.state == "login_required" else { return }
        guard connection.settings.tls.cert != nil else { throw connection.loginRequired }
        throw CommandFailure(
            .denied,
            failure: "\(endpoint) did not accept the client certificate as a login",
            cause:
                "its listener does not ask for certificates, or the certificate's tenant is gone or suspended",
            fix: "use a listener with client-ca-file, or "
                + connection.settings.advice(adding: "--user NAME")
        )
    }

    private func request(_ path: String) -> HTTPClientRequest {
        let scheme = connection.settings.tls.isEnabled ? "https" : "http"
        var request = HTTPClientRequest(url: "\(scheme)://\(endpoint)/api/v1/\(path)")
        if let authorization { request.headers.add(name: "Authorization", value: authorization) }
        return request
    }

    private func send(
        _ request: HTTPClientRequest,
        seconds: Int64
    ) async throws -> (status: UInt, body: Data) {
        let response = try await http.execute(request, timeout: .seconds(seconds))
        let body = try await response.body.collect(upTo: Self.responseBytesMax)
        return (response.status.code, Data(body.readableBytesView))
    }

    private func decode<Response: Decodable>(
        _ response: (status: UInt, body: Data)
    ) throws(CommandFailure) -> Response {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        if response.status == 200,
            let value = try? decoder.decode(Response.self, from: response.body)
        {
            return value
        }
        guard let failure = try? decoder.decode(Failure.self, from: response.body) else {
            throw CommandFailure(
                .unavailable,
                failure: "\(endpoint) does not serve the admin API",
                cause:
                    "it is not an HTTP port, or its node has --admin-api off or an older version "
                    + "(status \(response.status))",
                fix:
                    "set \(connection.settings.endpointsOption) to a node's HTTP address, by default port 8080"
            )
        }
        throw explain(failure)
    }

    private func explain(_ failure: Failure) -> CommandFailure {
        let (code, cause, fix): (ExitCode, String, String)
        switch failure.code {
        case "unauthenticated": return connection.loginFailed
        case "throttled": return connection.throttled(failure.message)
        case "forbidden", "unknown_host":
            (code, cause) = (.denied, "the node denied the request")
            fix = "check the user and its rights: \(connection.aclListCommand)"
        case "unavailable", "timeout":
            (code, cause) = (
                failure.code == "timeout" ? .timedOut : .unavailable,
                "a node or its quorum did not answer"
            )
            fix = "try again, or check the cluster: \(connection.statusCommand)"
        default:
            (code, cause, fix) = (
                .failure, "the cluster rejected the request", "correct the input, and try again"
            )
        }
        return CommandFailure(code, failure: failure.message, cause: cause, fix: fix)
    }

    private static func reason(for error: any Error) -> ConnectionFailure.Reason {
        guard let error = error as? HTTPClientError else {
            return error is HTTPParserError ? .unexpectedResponse : .init(classifying: error)
        }
        return [.deadlineExceeded, .connectTimeout, .tlsHandshakeTimeout].contains(error)
            ? .timedOut : .closed
    }
}
