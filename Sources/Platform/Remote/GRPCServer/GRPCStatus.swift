public import MartletEtcdWire

/// The status with which a handler ends its call.
public struct GRPCStatus: Error, Equatable {
    public let code: GRPCStatusCode
    public let message: String

    public init(_ code: GRPCStatusCode, _ message: String) {
        self.code = code
        self.message = message
    }
}
