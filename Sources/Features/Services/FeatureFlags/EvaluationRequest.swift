internal import FoundationEssentials
internal import MartletEnvironment
internal import MartletOperations
internal import MartletServiceModel

/// The body of a request for an evaluation, `{"context": {…}}`; an empty body is an empty context.
struct EvaluationRequest {
    struct Invalid: Error {
        /// OFREP's error code.
        let code: String
        let message: String
    }

    private let context: FlagContext
    private let timestamp = Runtime.wallMilliseconds / 1_000

    init(reading request: APIRequest) async throws {
        let bytes = [UInt8](try await request.bodyBytes(bytesMax: FlagSetLimits.contextBytesMax))
        let body: FlagValue
        do throws(FlagFormatError) {
            body = bytes.isEmpty ? [:] : try FlagValue(parsing: bytes)
        } catch {
            throw Invalid(code: "PARSE_ERROR", message: "the body is not valid JSON: \(error)")
        }
        // A context without its envelope would silently give every user the default variants.
        guard let fields = body.object, fields.isEmpty || fields["context"] != nil else {
            throw Invalid(
                code: "INVALID_CONTEXT",
                message: "expected a body such as {\"context\": {\"targetingKey\": \"u1\"}}"
            )
        }
        do throws(FlagFormatError) {
            context = try FlagContext(json: fields["context"] ?? .null)
        } catch {
            throw Invalid(code: "INVALID_CONTEXT", message: error.description)
        }
    }

    /// Evaluates a flag in place, and again on the threads of the caller's tenant if that takes too long.
    func evaluate(
        _ key: String,
        in definition: FlagDefinition?,
        for caller: Caller,
        _ metrics: FlagMetrics
    ) async throws -> FlagEvaluation {
        let result: FlagEvaluation
        if let brief = definition?.evaluate(
            key,
            context: context,
            timestamp: timestamp,
            stepsMax: FlagSetLimits.lookupStepsMax
        ) {
            result = brief
        } else {
            result = try await caller.compute {
                definition?.evaluate(key, context: context, timestamp: timestamp) ?? .notFound(key)
            }
        }
        metrics.count([result])
        return result
    }

    /// OFREP's bulk response.
    func evaluateAll(in definition: FlagDefinition?, _ metrics: FlagMetrics) -> FlagValue {
        let results = definition?.evaluateAll(context: context, timestamp: timestamp) ?? []
        metrics.count(results)
        return [
            "flags": .array(results.map(\.json)), "metadata": .object(definition?.metadata ?? [:]),
        ]
    }
}
