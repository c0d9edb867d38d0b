internal import MartletController
internal import MartletKafkaWire

/// One resource of an AlterConfigs or IncrementalAlterConfigs (KIP-339) request.
struct ConfigAlteration {
    struct Resource: Hashable {
        let type: Int8
        let id: ExactName

        var name: String { id.text }
    }

    let resource: Resource

    /// Whether settings that are not named return to their defaults, as with AlterConfigs.
    let replacesAll: Bool
    private let configs: [IncrementalAlterConfigsRequest.Config]

    init(_ request: AlterConfigsRequest.Resource) {
        resource = Resource(type: request.resourceType, id: ExactName(request.resourceName))
        replacesAll = true
        configs = request.configs.map {
            IncrementalAlterConfigsRequest.Config(
                name: $0.name,
                configOperation: 0,
                value: $0.value
            )
        }
    }

    init(_ request: IncrementalAlterConfigsRequest.Resource) {
        resource = Resource(type: request.resourceType, id: ExactName(request.resourceName))
        replacesAll = false
        configs = request.configs
    }

    /// The requested operations; throws INVALID_REQUEST for a duplicate name or a missing value.
    func operations() throws(AdminError) -> [(name: String, operation: SettingEdit)] {
        if let name = configs.map(\.name).repeated.min() { throw AdminError.duplicate(name) }
        var operations: [(name: String, operation: SettingEdit)] = []
        for config in configs { operations.append((config.name, try Self.operation(config))) }
        return operations
    }

    private static func operation(
        _ config: IncrementalAlterConfigsRequest.Config
    ) throws(AdminError) -> SettingEdit {
        switch (config.configOperation, config.value) {
        case (0, let value?): return .set(value)
        case (1, _): return .delete
        case (2, let value?): return .append(value)
        case (3, let value?): return .subtract(value)
        case (0...3, nil):
            throw AdminError(.invalidRequest, "the value of '\(config.name)' must not be null")
        default:
            throw AdminError(
                .invalidRequest,
                "invalid operation \(config.configOperation): expected SET (0), DELETE (1), APPEND (2) or SUBTRACT (3)"
            )
        }
    }
}
