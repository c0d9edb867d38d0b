internal import MartletEtcdWire
internal import MartletModel

/// gRPC server reflection, which gives the `.proto` descriptors to clients that have none.
final class ReflectionHandler: CallHandler {
    private let calls: ActiveCalls

    init(_ calls: ActiveCalls) { self.calls = calls }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard let request: ServerReflectionRequest = calls.decode(call, message) else { return }
        guard let question = request.messageRequest else {
            return calls.fail(call, GRPCStatus(.invalidArgument, "invalid MessageRequest"))
        }
        let response = ServerReflectionResponse(
            validHost: request.host,
            originalRequest: request,
            messageResponse: Self.answer(to: question)
        )
        calls.send(call, response)
    }

    func halfClose(_ call: Call) { calls.end(call, .ok) }

    func shutDown(_ call: Call) { calls.end(call, ErrorMapping.stopped) }

    private static func answer(
        to question: ServerReflectionRequest.MessageRequest
    ) -> ServerReflectionResponse.MessageResponse {
        switch question {
        case .fileByFilename(let name):
            answer(ProtoFile.named(name), or: "File not found: \(name)")
        case .fileContainingSymbol(let symbol):
            answer(ProtoFile.defining(symbol), or: "Symbol not found: \(symbol)")
        case .fileContainingExtension(let wanted):
            // proto3 has extensions of options only, and these files have none.
            notFound("Extension not found: \(wanted.containingType)")
        case .allExtensionNumbersOfType(let type):
            ProtoFile.defining(type) == nil
                ? notFound("Type not found: \(type)")
                : .allExtensionNumbersResponse(ExtensionNumberResponse(baseTypeName: type))
        case .listServices:
            .listServicesResponse(
                ListServiceResponse(
                    service: EtcdMethod.services.sorted().map { ServiceResponse(name: $0) }
                )
            )
        }
    }

    private static func answer(
        _ file: ProtoFile?,
        or failure: String
    ) -> ServerReflectionResponse.MessageResponse {
        guard let file else { return notFound(failure) }
        let descriptors = file.withImports.map(\.descriptor)
        return .fileDescriptorResponse(FileDescriptorResponse(fileDescriptorProto: descriptors))
    }

    private static func notFound(_ text: String) -> ServerReflectionResponse.MessageResponse {
        let code = Int32(GRPCStatusCode.notFound.rawValue)
        return .errorResponse(ErrorResponse(errorCode: code, errorMessage: text))
    }
}
