internal import HTTPTypes
internal import Hummingbird
internal import Logging
internal import MartletNodeRuntime
internal import NIOCore

extension HTTPFront {
    /// The paths that `NodeProbes` answers.
    public static let probePaths: [String] = [
        "health", "livez", "livez/:check", "readyz", "readyz/:check", "version", "metrics",
    ]
}

/// The routes of the HTTP port.
enum Routes {
    /// The probes see every common method, so that they can reject it with 405 instead of 404.
    private static let probeMethods: [HTTPRequest.Method] = [
        .get, .head, .post, .put, .patch, .delete, .options, .trace,
    ]

    static func router(
        probes: some NodeProbes,
        services: [any HTTPService]
    ) -> Hummingbird.Router<HTTPContext> {
        let router = Hummingbird.Router(context: HTTPContext.self)
        router.add(middleware: ResponseBudgetMiddleware())
        router.add(middleware: PlainTextErrorMiddleware())
        for path in HTTPFront.probePaths {
            for method in probeMethods {
                router.on(RouterPath(path), method: method) { request, context -> Response in
                    do throws(CrossSiteGuard.Rejection) {
                        try context.connection.checkSite(of: request.head, requiresKnownHost: false)
                    } catch {
                        return Response(.init(code: error.status), text: error.message)
                    }
                    return await probes.respond(to: request.head, on: context.connection)
                }
            }
        }
        for service in services { service.addRoutes(to: router) }
        return router
    }
}

/// Reserves memory for every response whose route has not, or withholds it.
private struct ResponseBudgetMiddleware: RouterMiddleware {
    func handle(
        _ request: Request,
        context: HTTPContext,
        next: @concurrent (Request, HTTPContext) async throws -> Response
    ) async throws -> Response {
        let response = try await next(request, context)
        let byteCount = request.method == .head ? 0 : response.body.contentLength ?? 0
        if context.exchange.reserveResponse(byteCount, isOptional: true) { return response }
        return Response(.tooManyRequests, text: APIError.outOfMemory.message)
    }
}

/// Turns errors into plain text responses, like those of etcd's HTTP server.
private struct PlainTextErrorMiddleware: RouterMiddleware {
    func handle(
        _ request: Request,
        context: HTTPContext,
        next: @concurrent (Request, HTTPContext) async throws -> Response
    ) async -> Response {
        do {
            return try await next(request, context)
        } catch let error as any HTTPResponseError {
            return response(error.status)
        } catch {
            context.logger.error("HTTP request failed", error: error)
            return response(.internalServerError)
        }
    }

    private func response(_ status: HTTPResponse.Status) -> Response {
        Response(status, text: status == .notFound ? "404 page not found" : "\(status)")
    }
}

extension Response {
    fileprivate init(_ status: HTTPResponse.Status, text: String) {
        self.init(
            status: status,
            headers: [.contentType: "text/plain; charset=utf-8", .xContentTypeOptions: "nosniff"],
            body: ResponseBody(byteBuffer: ByteBuffer(string: text + "\n"))
        )
    }
}
