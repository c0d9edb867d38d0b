internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletRemote
internal import NIOCore

/// What the streams of a node share.
struct StreamContext: Sendable {
    let authenticator: Authenticator
    let catalogs: ViewCache<Catalog>
    let hosts: HostResolver
    let probe: CatalogProbe
    let issuer: CertificateIssuer
    let metrics: XDSMetrics
    let memory: SharedBudget

    /// The part of `memory` for responses that are being sent.
    let responses: SharedBudget
    let log: Log
    let homeLoop: any EventLoop
    let front: @Sendable () -> XDSFront

    func onHomeShard<Value: Sendable>(
        _ body: @escaping @Sendable (XDSFront) throws -> Value
    ) async throws -> Value {
        try await homeLoop.submit { try body(front()) }.get()
    }
}

/// What a stream's client presented to log in, which is verified again while the stream lasts.
struct StreamLogin: Sendable {
    let connection: HTTPConnection
    private let authorization: String?
    private let certificateName: String?

    init(_ request: GRPCRequest, on connection: HTTPConnection) async {
        self.connection = connection
        authorization = request.metadata("authorization").map { ByteSlice($0).screenedText }
        certificateName = await connection.certificateName()
    }

    /// The `authorization` metadata takes precedence over a certificate.
    func caller(by authenticator: Authenticator) async throws(APIError) -> Caller {
        try await authenticator.admit(on: connection, to: "StreamAggregatedResources") {
            () async throws(APIError) -> Credential? in
            guard let authorization else { return certificateName.map(Credential.certificate) }
            return try Credential(header: authorization)
        }
    }
}

extension GRPCStatus {
    init(reporting error: any Error) {
        if let status = error as? GRPCStatus {
            self = status
            return
        }
        if let invalid = error as? InvalidRequest {
            self.init(.invalidArgument, invalid.reason)
            return
        }
        let failure = APIError(error)
        let code: GRPCStatusCode =
            switch failure.code {
            case .unauthenticated: .unauthenticated
            case .forbidden: .permissionDenied
            case .throttled: .resourceExhausted
            case .internal: .internalError
            default: .unavailable
            }
        self.init(code, failure.message)
    }
}
