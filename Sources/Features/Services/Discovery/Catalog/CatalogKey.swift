internal import MartletController
internal import MartletModel
internal import MartletServiceModel

/// A key of the catalogue in `__martlet_services`; keys with other prefixes are not the catalogue's.
enum CatalogKey: Equatable {
    /// `instances/SERVICE/ID`, on a lease of its own.
    case instance(service: String, id: String)

    /// `policies/SERVICE`.
    case policy(service: String)

    init?(_ key: ByteSlice) {
        let text = key.screenedText
        let isInstance = text.hasPrefix(InstanceRegistration.keyPrefix)
        let names = text.split(separator: "/", omittingEmptySubsequences: false).dropFirst()
            .map(String.init)
        guard names.allSatisfy(KeyspaceName.isSound) else { return nil }
        switch names.count {
        case 2 where isInstance: self = .instance(service: names[0], id: names[1])
        case 1 where text.hasPrefix("policies/"): self = .policy(service: names[0])
        default: return nil
        }
    }

    var bytes: ByteSlice {
        switch self {
        case .instance(let service, let id):
            ByteSlice("\(InstanceRegistration.keyPrefix)\(service)/\(id)")
        case .policy(let service): ByteSlice("policies/\(service)")
        }
    }
}
