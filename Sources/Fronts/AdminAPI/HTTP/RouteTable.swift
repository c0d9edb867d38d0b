internal import HTTPTypes
internal import Hummingbird
internal import MartletHTTPFront

/// The API's routes, and the steps that every request passes before its route runs.
struct RouteTable: Sendable {
    typealias Method = HTTPRequest.Method

    struct Route: Sendable {
        /// The query parameters that the route takes.
        ///
        /// Others are rejected, because a misspelt `tenant` or `if_revision` would change the wrong thing.
        let query: [String]
        let respond: @Sendable (APIRequest) async throws -> Response
    }

    private static let prefix = "api/v1/"

    /// Every path is registered for these methods, so that an unsupported one gets 405 instead of 404.
    private static let methods: [Method] =
        [.get, .head, .post, .put, .patch, .delete, .options, .trace]
        + [Method("QUERY")].compactMap(\.self)

    /// By path, with parameters written as `{name}`, and method.
    private(set) var routes: [String: [Method: Route]] = [:]
    private let authenticator: Authenticator
    private let crossSite: CrossSiteGuard
    private let limiter = RequestLimiter()

    init(_ authenticator: Authenticator, _ crossSite: CrossSiteGuard) {
        self.authenticator = authenticator
        self.crossSite = crossSite
    }

    /// Adds a route for callers that have been admitted.
    mutating func add(
        _ method: Method,
        _ path: String,
        query: [String] = [],
        _ respond: @escaping @Sendable (APIRequest, Caller) async throws -> Response
    ) {
        routes[path, default: [:]][method] = Route(query: query) {
            [authenticator, limiter] request in
            let caller = try await authenticator.admit(request, to: "\(method) /\(path)")
            return try await limiter.run(for: caller) { try await respond(request, caller) }
        }
    }

    /// Adds a route that needs no login.
    mutating func addOpen(
        _ method: Method,
        _ path: String,
        _ respond: @escaping @Sendable (APIRequest) async throws -> Response
    ) {
        routes[path, default: [:]][method] = Route(query: [], respond: respond)
    }

    func install(in router: Router<HTTPContext>) {
        for method in Self.methods {
            for (path, routes) in routes {
                router.on(RouterPath(Self.prefix + path), method: method) { request, context in
                    await respond(to: request, context, by: routes)
                }
            }
            router.on(RouterPath(Self.prefix + "**"), method: method) { _, _ in
                Response.error(APIError(.notFound, "no such route: see /api/v1/openapi.json"))
            }
        }
    }

    private func respond(
        to request: Request,
        _ context: HTTPContext,
        by routes: [Method: Route]
    ) async -> Response {
        guard let route = routes[request.method == .head ? .get : request.method] else {
            let allowed = routes.keys.map(\.rawValue).sorted().joined(separator: ", ")
            var response = Response.error(APIError(.methodNotAllowed, "the route takes \(allowed)"))
            response.headers[.allow] = allowed
            return response
        }
        do {
            try crossSite.check(request.head, on: context.connection)
            return try await route.respond(APIRequest(request, context, accepting: route.query))
        } catch {
            return .error(APIError(error))
        }
    }
}
