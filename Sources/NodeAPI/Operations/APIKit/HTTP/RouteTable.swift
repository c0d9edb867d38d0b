public import HTTPTypes
public import Hummingbird
internal import MartletNodeRuntime

/// A service's routes on the HTTP port.
public protocol APIRoutes: Sendable {
    func add(to table: inout RouteTable)
}

/// The routes of the HTTP APIs, and the steps that every request passes before its route runs.
public struct RouteTable: Sendable {
    public typealias Method = HTTPRequest.Method
    public typealias Handler = @Sendable (APIRequest, Caller) async throws -> Response
    public typealias ErrorFormat = @Sendable (any Error) -> Response

    /// The type of a JSON body, from which the OpenAPI document gets its schema.
    public typealias BodyType = any (Decodable & SendableMetatype).Type

    /// The kind of client that a route serves; each has its own limit on requests in progress.
    public enum Audience: Sendable {
        /// People and their tools.
        case operators

        /// Many instances of an application; their long polls must not hold a `NodeClient` open.
        case applications
    }

    /// Where a route's requests are counted for quotas and usage.
    public enum Metering: Sendable {
        /// In the fronts and operations that the route calls as its caller.
        case fronts

        /// At the HTTP port, with the response's bytes, because a feature answers from its own view.
        case feature

        /// At the HTTP port, in the budget of lease renewals.
        case heartbeat
    }

    public struct Route: Sendable {
        /// The query parameters that the route takes; nil if it ignores unknown ones.
        ///
        /// Our routes reject them, because a misspelt `tenant` or `if_revision` would change the wrong thing.
        public let query: [String]?
        public var requestType: BodyType?
        public var responseType: BodyType?
        var isLookup = false
        let respond: @Sendable (APIRequest) async throws -> Response
    }

    private static let prefix = "api/v1/"
    private static let ownErrors: ErrorFormat = { .error(APIError($0)) }
    private static let unsupportedCondition = APIError(
        .invalidRequest,
        "the route does not support If-Match or If-None-Match; nothing was changed"
    )

    /// Every path is registered for these methods, so that an unsupported one gets 405 instead of 404.
    private static let methods: [Method] =
        [.get, .head, .post, .put, .patch, .delete, .options, .trace]
        + [Method("QUERY")].compactMap(\.self)

    /// The routes under `/api/v1`, by path, with parameters written as `{name}`, and method.
    public private(set) var routes: [String: [Method: Route]] = [:]
    private var rootRoutes: [String: (errors: ErrorFormat, routes: [Method: Route])] = [:]
    private var metering = Metering.fronts
    private var addsLookups = false
    private let authenticator: Authenticator
    private let operators = RequestLimiter(
        totalMax: APILimits.requestsMax,
        callerMax: APILimits.callerRequestsMax
    )
    private let applications = RequestLimiter(
        totalMax: APILimits.applicationRequestsMax,
        callerMax: APILimits.callerApplicationRequestsMax
    )

    public init(_ authenticator: Authenticator) { self.authenticator = authenticator }

    /// Adds a route under `/api/v1` for callers that have been admitted.
    ///
    /// A change with `If-Match` or `If-None-Match` is rejected, unless the route `checksETags` itself.
    public mutating func add(
        _ method: Method,
        _ path: String,
        query: [String] = [],
        takes requestType: BodyType? = nil,
        returns responseType: BodyType? = nil,
        for audience: Audience = .operators,
        checksETags: Bool = false,
        _ respond: @escaping Handler
    ) {
        let allowsConditions = checksETags || ![.put, .patch, .delete].contains(method)
        var route = admitting(method, path, query: query, audience) { request, caller in
            let headers = request.headers
            guard allowsConditions || headers[.ifMatch] == nil && headers[.ifNoneMatch] == nil
            else { throw Self.unsupportedCondition }
            return try await respond(request, caller)
        }
        (route.requestType, route.responseType) = (requestType, responseType)
        routes[path, default: [:]][method] = route
    }

    /// Adds a `GET` route that responds with a value in JSON.
    public mutating func addRead<Value: Codable & SendableMetatype>(
        _ path: String,
        query: [String] = [],
        _ read: @escaping @Sendable (APIRequest, Caller) async throws -> Value
    ) {
        add(.get, path, query: query, returns: Value.self) { try .json(await read($0, $1)) }
    }

    /// Adds a `GET` route that responds with one page of all the items, sorted and searched by name.
    public mutating func addList<Item: Codable & SendableMetatype>(
        _ path: String,
        query: [String] = [],
        by name: @escaping @Sendable (Item) -> String,
        _ all: @escaping @Sendable (APIRequest, Caller) async throws -> [Item]
    ) {
        addRead(path, query: PageRequest.parameters + query) { request, caller in
            let (items, page) = try await PageRequest(request).select(
                all(request, caller),
                by: name
            )
            return page.with(items)
        }
    }

    /// Adds a route of a third party's API at the root of the port, for callers that have been admitted.
    ///
    /// `errors` renders whatever the route throws, and the `APIError`s of the steps before it.
    public mutating func addAtRoot(
        _ method: Method,
        _ path: String,
        errors: @escaping ErrorFormat,
        _ respond: @escaping Handler
    ) {
        let route = admitting(method, path, query: nil, .applications, respond)
        rootRoutes[path, default: (errors, [:])].routes[method] = route
    }

    /// Sets how the routes that `add` adds are metered.
    public mutating func metered(as kind: Metering, _ add: (inout RouteTable) -> Void) {
        let outer = metering
        metering = kind
        add(&self)
        metering = outer
    }

    /// Has the routes that `add` adds run on the connection's event loop, which spares them all thread switches.
    ///
    /// They must pass any work that grows with stored data to `Caller.compute`.
    public mutating func lookups(_ add: (inout RouteTable) -> Void) {
        addsLookups = true
        add(&self)
        addsLookups = false
    }

    /// Adds a route that needs no login.
    public mutating func addOpen(
        _ method: Method,
        _ path: String,
        takes: BodyType? = nil,
        returns: BodyType? = nil,
        _ respond: @escaping @Sendable (APIRequest) async throws -> Response
    ) {
        let route = Route(query: [], requestType: takes, responseType: returns, respond: respond)
        routes[path, default: [:]][method] = route
    }

    /// Every route, as `GET /api/v1/topics/{name}`.
    public var operations: [String] {
        paths.flatMap { path, _, routes in routes.keys.map { "\($0) /\(path)" } }
    }

    private var paths: [(String, ErrorFormat, [Method: Route])] {
        let own = routes.map { (Self.prefix + $0.key, Self.ownErrors, $0.value) }
        return own + rootRoutes.map { ($0.key, $0.value.errors, $0.value.routes) }
    }

    public func install(in router: Hummingbird.Router<HTTPContext>) {
        let all = paths
        for method in Self.methods {
            for (path, errors, routes) in all {
                router.on(RouterPath(path), method: method) { request, context in
                    await respond(to: request, context, by: routes, errors: errors)
                }
            }
            router.on(RouterPath(Self.prefix + "**"), method: method) { _, _ in
                Response.error(APIError(.notFound, "no such route: see /api/v1/openapi.json"))
            }
        }
    }

    private func admitting(
        _ method: Method,
        _ path: String,
        query: [String]?,
        _ audience: Audience,
        _ respond: @escaping Handler
    ) -> Route {
        let action = "\(method) /\(path)"
        let admission = RouteAdmission(
            method: method,
            audience: audience,
            metering: metering,
            limiter: audience == .operators ? operators : applications
        )
        return Route(query: query, isLookup: addsLookups) { [authenticator] request in
            let caller = try await authenticator.admit(request, to: action)
            var request = request
            request.caller = caller
            return try await admission.run(request, for: caller, respond)
        }
    }

    private func respond(
        to request: Request,
        _ context: HTTPContext,
        by routes: [Method: Route],
        errors: ErrorFormat
    ) async -> Response {
        guard let route = routes[request.method == .head ? .get : request.method] else {
            let allowed = routes.keys.map(\.rawValue).sorted().joined(separator: ", ")
            var response = errors(APIError(.methodNotAllowed, "the route takes \(allowed)"))
            response.headers[.allow] = allowed
            return response
        }
        do throws(CrossSiteGuard.Rejection) {
            try context.connection.checkSite(of: request.head, requiresKnownHost: true)
        } catch {
            return errors(
                APIError(error == .unknownHost ? .unknownHost : .forbidden, error.message)
            )
        }
        do {
            return try await context.exchange.offEventLoop(if: !route.isLookup) {
                try await route.respond(APIRequest(request, context, accepting: route.query))
            }
        } catch {
            return errors(error)
        }
    }
}
